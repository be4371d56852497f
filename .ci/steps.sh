# shellcheck shell=bash
# What .ci/run and .ci/nightly share. They run in the root of the repository.

command -v go >/dev/null || {
	echo "go is not installed; go.mod names the version" >&2
	exit 1
}
go version

logs=$(mktemp -d)
trap 'rm -rf "$logs"' EXIT
status=0
has_package_lists=
beside_pid=

# apt_install PROGRAM:PACKAGE... installs the packages whose program is missing. A test without its
# tool skips itself, so a failure here is only worth a message.
apt_install() {
	local pair missing=()
	for pair; do
		command -v "${pair%:*}" >/dev/null || [ -e "${pair%:*}" ] || missing+=("${pair#*:}")
	done
	[ ${#missing[@]} -gt 0 ] || return 0
	if [ "$(id -u)" -ne 0 ] || ! command -v apt-get >/dev/null; then
		echo "not installed, their tests will be skipped: ${missing[*]}"
		return
	fi
	[ -n "$has_package_lists" ] || apt-get update -qq || echo "apt-get update failed; trying with what is there"
	has_package_lists=yes
	DEBIAN_FRONTEND=noninteractive timeout 300 apt-get install -y -qq --no-install-recommends "${missing[@]}" >/dev/null ||
		echo "could not install: ${missing[*]}"
}

# The race detector needs gcc and the headers of libc.
install_common_tools() {
	apt_install make:make gcc:gcc /usr/include/stdlib.h:libc6-dev redis-server:redis-server redis-cli:redis-tools \
		curl:curl strace:strace tmux:tmux ip:iproute2 iptables-restore:iptables
}

# step TARGET runs a target of the Makefile and prints its time. The next step runs even if it fails.
step() {
	local began=$SECONDS result=ok log=$logs/$1
	make --keep-going "$1" GOTESTFLAGS=-v >"$log" 2>&1 || result=FAILED
	if [ $result = ok ]; then
		grep -E '^(ok  |seeds [0-9]+, )| % +[0-9]+ +[0-9]+' "$log" || true
	else
		status=1
		last_words_of_failed_tests <"$log"
		without_passed_packages <"$log" |
			grep -vE '^\?   |^ *(=== (RUN|PAUSE|CONT)|--- (PASS|SKIP))|^redis: .* connection pool' || true
	fi
	echo "== make $1: $result, $((SECONDS - began)) s"
}

# beside TARGET... runs these steps while the next ones run, in the time that their tests wait. finish waits for them.
beside() {
	(
		renice --priority 19 --pid $BASHPID >/dev/null
		for target; do step "$target"; done
		exit "$status"
	) >"$logs/.beside" 2>&1 &
	beside_pid=$!
}

# Tests run side by side, and the logs of their nodes follow their messages. So the cause of a failure is hard to find.
last_words_of_failed_tests() {
	awk '/^=== (RUN|NAME|CONT) / { test = $3; next }
		/^ *--- FAIL: / {
			print
			for (i = count[$3] - 7; i <= count[$3]; i++) if (i > 0) print substr(said[$3, i % 8], 1, 300)
			next
		}
		/^    [a-z_0-9]+\.go:[0-9]+: / && !/: log of / { said[test, ++count[test] % 8] = $0 }'
}

# Drops what packages printed whose tests have passed.
without_passed_packages() {
	awk '/^=== RUN/ { inside = 1 }
		!inside { print; next }
		{ lines = lines $0 "\n" }
		/^(ok  |FAIL)\t/ { printf "%s", /^FAIL/ ? lines : $0 "\n"; lines = ""; inside = 0 }
		END { printf "%s", lines }'
}

# Prints "RESULT SECONDS PACKAGE TEST" for each run of a test.
results() {
	awk '/^ *--- (PASS|FAIL|SKIP): / { n++; result[n] = substr($2, 1, 4) " " (substr($4, 2) + 0); name[n] = $3 }
		/^(ok  |FAIL)\tredoubt/ { for (i = 1; i <= n; i++) print result[i], $2, name[i]; n = 0 }' "$logs"/*
}

# finish prints the counts and exits. A test counts once, even if several steps run it. It has failed if it
# has failed anywhere, and it is skipped only if no step has run it.
finish() {
	if [ -n "$beside_pid" ]; then
		wait "$beside_pid" || status=1
		cat "$logs/.beside"
	fi
	echo "the twenty slowest tests, in seconds:"
	results | awk '$4 !~ /\// { printf "%8.2f  %s %s\n", $2, $3, $4 }' | sort -rn | sed -n 1,20p
	results | awk '{ print $3 "." $4, $1 }' | LC_ALL=C sort | awk '!seen[$1]++' >"$logs/.outcomes"
	awk '$2 == "SKIP" { print "skipped:", $1 }' "$logs/.outcomes"
	local failed
	failed=$(count FAIL)
	if [ "$status" -ne 0 ] && [ "$failed" -eq 0 ]; then
		failed=1 # something else than a test has failed, or a test has ended its process
	fi
	echo "== all steps: $SECONDS s"
	echo "$(count PASS) passed, $failed failed, $(count SKIP) skipped"
	exit "$status"
}

count() { grep -c " $1\$" "$logs/.outcomes" || true; }
