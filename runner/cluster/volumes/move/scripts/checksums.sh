# Defines `checksums DIRECTORY`, which prints one checksum of the files' contents and one of all metadata. It shares no
# code with tar, so it notices what tar drops. Sockets are left out, because tar skips them and they hold no data.

checksums() {
  local calls contents metadata
  cd "$1" || return
  # The numbers of llistxattr and lgetxattr. Debian and Ubuntu always have perl, but not getfattr. ACLs are attributes too.
  if [ "$(uname -m)" = x86_64 ]; then calls='195 192'; else calls='12 9'; fi
  contents=$(find . -type f -print0 | sort -z | xargs -0 -r b2sum --zero | b2sum)
  metadata=$(find . ! -type s -print0 | sort -z | CALLS=$calls perl -0 -ne '
    BEGIN { ($list, $get) = split " ", $ENV{CALLS}; $buffer = "\0" x 65536 }
    chomp;
    my ($device, $inode, $mode, $links, $uid, $gid, $rdev, $size, undef, $mtime) = lstat or die "error: $_: $!\n";
    my @entry = ($_, $mode, $uid, $gid, $rdev, $mtime, -f _ ? $size : "", -l _ ? readlink : "");
    push @entry, !-d _ && $links > 1 ? ($first{"$device $inode"} //= $_) : $_;
    my $length = syscall($list, $_, $buffer, 65536);
    die "error: $_: $!\n" if $length < 0 && $! != 95;
    for my $name (sort split /\0/, substr $buffer, 0, $length < 0 ? 0 : $length) {
      next if $name eq "security.selinux";
      $length = syscall($get, $_, $name, $buffer, 65536);
      die "error: $_: $name: $!\n" if $length < 0;
      push @entry, $name, unpack "H*", substr $buffer, 0, $length;
    }
    print join("\0", @entry), "\0\n"' | b2sum)
  echo "contents=$contents"
  echo "metadata=$metadata"
}
