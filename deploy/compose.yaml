# The app with PostgreSQL, for a reverse proxy on the same host. See docs/how-to/run-the-app.md.
name: slipway

services:
  app:
    build: { context: .., dockerfile: deploy/Containerfile }
    image: localhost/slipway
    restart: unless-stopped
    depends_on:
      postgres: { condition: service_healthy }
    ports: ['127.0.0.1:8080:8080']
    # SLIPWAY_PUBLIC_URL and the GitHub, GitLab or Gitea settings.
    env_file: app.env
    environment:
      SLIPWAY_DATABASE_FILE: /run/secrets/database-url
      SLIPWAY_SIGNING_KEY_FILE: /run/secrets/signing-key
      SLIPWAY_ADMIN_TOKEN_FILE: /run/secrets/admin-token
    volumes: ['./secrets:/run/secrets:ro,z']
    read_only: true
    cap_drop: [ALL]
    security_opt: ['no-new-privileges:true']
    stop_grace_period: 30s
    healthcheck:
      test: [CMD, node, -e, "fetch('http://127.0.0.1:8080/healthz').then((response) => process.exit(response.ok ? 0 : 1))"]
      interval: 30s
      start_period: 30s

  postgres:
    image: docker.io/library/postgres:17
    restart: unless-stopped
    environment:
      POSTGRES_USER: slipway
      POSTGRES_PASSWORD_FILE: /run/secrets/postgres-password
    volumes:
      - postgres:/var/lib/postgresql/data
      - ./secrets/postgres-password:/run/secrets/postgres-password:ro,z
    security_opt: ['no-new-privileges:true']
    healthcheck:
      # Over TCP, because the temporary server of the first start listens only on a socket.
      test: [CMD, pg_isready, --host=127.0.0.1, --username=slipway]
      interval: 5s
      start_period: 60s

volumes:
  postgres:
