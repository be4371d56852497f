#!/usr/bin/env bash
# Makes a Debian package from the files of an archive. deploy/dist.sh runs it.
#
#   deploy/debian/build.sh UNPACKED-ARCHIVE VERSION ARCHITECTURE PACKAGE
set -euo pipefail
umask 022
here=$(dirname "$0") from=$1 version=$2 arch=$3 package=$4
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
root=$work/root

# put MODE FILE PATH-IN-THE-PACKAGE
put() { install -D -m "$1" "$2" "$root/$3"; }

put 755 "$from/redoubt" usr/bin/redoubt
put 755 "$from/redoubt-convert" usr/bin/redoubt-convert
put 600 "$from/redoubt.conf" etc/redoubt/redoubt.conf
put 644 "$here/needrestart.conf" etc/needrestart/conf.d/redoubt.conf
put 644 <(sed 's|^ExecStart=/usr/local/bin/|ExecStart=/usr/bin/|' "$from/redoubt.service") usr/lib/systemd/system/redoubt.service
put 644 "$from/completion/redoubt.bash" usr/share/bash-completion/completions/redoubt
put 644 "$from/completion/redoubt.zsh" usr/share/zsh/vendor-completions/_redoubt
put 644 "$from/completion/redoubt.fish" usr/share/fish/vendor_completions.d/redoubt.fish
put 644 "$from/LICENSE" usr/share/doc/redoubt/copyright
put 644 <(gzip -9n <"$from/CHANGELOG.md") usr/share/doc/redoubt/changelog.gz
while read -r page; do # not compressed, so that their links work
	put 644 "$from/$page" "usr/share/doc/redoubt/$page"
done < <(cd "$from" && find ./*.md docs -type f)

for script in postinst prerm postrm; do
	put 755 "$here/$script" "DEBIAN/$script"
done
cd "$root"
find etc -type f -printf '/%p\n' | LC_ALL=C sort >DEBIAN/conffiles
find usr -type f | LC_ALL=C sort | xargs md5sum >DEBIAN/md5sums
# For Debian, 1.0.0~rc1 comes before 1.0.0, but 1.0.0-rc1 comes after it.
cat >DEBIAN/control <<END
Package: redoubt
Version: ${version//-/\~}
Architecture: $arch
Maintainer: The redoubt authors
Installed-Size: $(find etc usr -type f -exec cat {} + | wc -c | awk '{ print int($1 / 1024) + 1 }')
Depends: init-system-helpers, passwd
Breaks: systemd (<< 247)
Section: database
Priority: optional
Description: replicated datastore that speaks Redis's protocol
 A cluster of redoubt confirms a write when a majority of its nodes has it on
 disk. Clients and tools for Redis work with it.
END
cd - >/dev/null
dpkg-deb --root-owner-group -Zgzip -z6 --build "$root" "$package" >/dev/null
