package acl

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"unsafe"

	"redoubt/resp"
)

// testCatalog returns a small catalog. In each row, the categories follow the command's name.
func testCatalog() *Catalog {
	categories := strings.Fields("read write string admin")
	var commands []Command
	for _, row := range strings.Split("auth, config admin, config|get admin, config|set admin, get read string, hget read, select, set write string", ", ") {
		words := strings.Fields(row)
		c := Command{Name: words[0], Open: words[0] == "auth"}
		for _, category := range words[1:] {
			for i := range categories {
				if categories[i] == category {
					c.Categories |= 1 << i
				}
			}
		}
		commands = append(commands, c)
	}
	return NewCatalog(categories, commands)
}

func modified(t *testing.T, u *Users, name, modifiers string) *Users {
	t.Helper()
	changed, errText := u.Set(name, strings.Split(modifiers, " "), Options{})
	if errText != "" {
		t.Fatalf("%s: %s", modifiers, errText)
	}
	return changed
}

// TestRules checks the output of ACL LIST for a user that was created with the given modifiers.
func TestRules(t *testing.T) {
	for _, test := range []struct{ modifiers, want string }{
		{"", "off resetchannels -@all"},
		{"on nopass ~* &* +@all", "on nopass ~* &* +@all"},
		{"ON AllKeys allchannels AllCommands", "on ~* &* +@all"},
		{"reset", "off sanitize-payload resetchannels -@all"},
		{"on ~a* reset on", "on sanitize-payload resetchannels -@all"},
		{"~a* ~b ~a* &x &x", "off ~a* ~b resetchannels &x -@all"},
		{"%R~a %W~a %RW~b %r~c", "off ~a ~b %R~c resetchannels -@all"},
		{"~a allkeys resetkeys ~b", "off ~b resetchannels -@all"},
		{"+get -get +GET", "off resetchannels -@all +get"},
		{"+@all -config +config|get -config", "off resetchannels +@all -config"},
		{"+select|0 +select|1", "off resetchannels -@all +select|0 +select|1"},
		{"+select|0 +select", "off resetchannels -@all +select"},
		{"+get +@all", "off resetchannels +@all"},
		{"(~a +get) ( &* +set )", "off resetchannels -@all (~a resetchannels -@all +get) (&* -@all +set)"},
		{"(~a) clearselectors", "off resetchannels -@all"},
		{">x nopass", "off nopass resetchannels -@all"},
		{"nopass >x resetpass", "off resetchannels -@all"},
		{">x <x", "off resetchannels -@all"},
	} {
		u := modified(t, New(testCatalog()), "bob", test.modifiers)
		if got := u.Named("bob").String(); got != "user bob "+test.want {
			t.Errorf("%s\ngot  %s\nwant user bob %s", test.modifiers, got, test.want)
		}
	}
}

func TestWrongModifiers(t *testing.T) {
	for _, test := range []struct{ modifiers, modifier, why string }{
		{"foo", "foo", resp.ACLSyntax},
		{"%~", "%~", resp.ACLSyntax},
		{"%", "%", resp.ACLSyntax},
		{"%RR~a", "%RR~a", resp.ACLSyntax},
		{"%X~a", "%X~a", resp.ACLSyntax},
		{"+get +nosuch", "+nosuch", resp.ACLUnknown},
		{"+@nosuch", "+@nosuch", resp.ACLUnknown},
		{"+config|nosuch", "+config|nosuch", resp.ACLUnknown},
		{"+get|a|b", "+get|a|b", resp.ACLUnknown},
		{"-select|0", "-select|0", resp.ACLUnknown},
		{"+select|", "+select|", resp.ACLSyntax},
		{"+config|get|a", "+config|get|a", resp.ACLFirstArgOfSubcommand},
		{"~* ~a", "~a", resp.ACLAfterAllKeys},
		{"&* &a", "&a", resp.ACLAfterAllChannels},
		{"<a", "<a", resp.ACLNoSuchPassword},
		{"#12", "#12", resp.ACLBadHash},
		{"#" + strings.Repeat("A", 64), "#" + strings.Repeat("A", 64), resp.ACLBadHash},
		{"(&* &a)", "(&* &a)", resp.ACLAfterAllChannels},
		{")", ")", resp.ACLSyntax},
	} {
		u := New(testCatalog())
		changed, errText := u.Set("bob", strings.Split(test.modifiers, " "), Options{})
		if want := resp.ACLModifier(test.modifier, test.why); errText != want || changed != u {
			t.Errorf("%s\ngot  %s\nwant %s", test.modifiers, errText, want)
		}
	}
	if _, errText := New(testCatalog()).Set("bob", []string{"on", "(~a", "+get"}, Options{}); errText != resp.UnmatchedSelector("(~a") {
		t.Errorf("a selector without an end: %s", errText)
	}
	if _, errText := New(testCatalog()).Set("bob", []string{"(~a", "(+get", ")"}, Options{}); errText == "" {
		t.Error("a selector in a selector is accepted")
	}
	if _, errText := New(testCatalog()).Set("b b", nil, Options{}); errText != resp.ErrUserName {
		t.Errorf("a name with a blank: %s", errText)
	}
}

func request(line string) *Request {
	words := strings.Fields(line)
	r := &Request{Command: testCatalog().byName[strings.ToLower(words[0])]}
	for i, word := range words {
		r.Args = append(r.Args, []byte(word))
		if access, ok := map[string]Access{"get": Read, "hget": Read, "set": Read | Write}[words[0]]; ok && i == 1 {
			r.Keys = []Key{{i, access}}
		}
	}
	return r
}

func TestCheck(t *testing.T) {
	for _, test := range []struct {
		modifiers, command string
		want               Denial
	}{
		{"", "auth x", Denial{}},
		{"", "get a", Denial{Reason: NoCommand}},
		{"+get", "get a", Denial{Reason: NoKey, At: 1}},
		{"+get ~a", "get a", Denial{}},
		{"+get ~a", "get b", Denial{Reason: NoKey, At: 1}},
		{"+@read %W~a", "get a", Denial{Reason: NoKey, At: 1}},
		{"+@read %R~a", "get a", Denial{}},
		{"+@all %R~a", "set a", Denial{Reason: NoKey, At: 1}},
		{"+@all %R~a %W~*", "set a", Denial{Reason: NoKey, At: 1}}, // a single pattern must allow all kinds of access
		{"+@all -@string ~*", "get a", Denial{Reason: NoCommand}},
		{"+@all -@string ~*", "hget a", Denial{}},
		{"+select|0", "select 0", Denial{}},
		{"+select|0", "select 1", Denial{Reason: NoCommand}},
		{"(+get ~a) (+set ~b)", "get a", Denial{}},
		{"(+get ~a) (+set ~b)", "get b", Denial{Reason: NoKey, At: 1}}, // the rights of two selectors are not combined
	} {
		u, errText := New(testCatalog()).Set("bob", strings.Split(test.modifiers, " "), Options{})
		if errText != "" {
			t.Fatal(errText)
		}
		if test.want.Reason != Allowed {
			test.want.User = "bob"
		}
		if got := u.Check(u.Named("bob"), request(test.command)); got != test.want {
			t.Errorf("%q, %s: got %+v, want %+v", test.modifiers, test.command, got, test.want)
		}
	}
}

func TestChannels(t *testing.T) {
	u := modified(t, New(testCatalog()), "bob", "+get &news.* &x")
	for _, test := range []struct {
		name      string
		isPattern bool
		want      Reason
	}{
		{"news.1", false, Allowed}, {"x", false, Allowed}, {"y", false, NoChannel},
		{"news.*", true, Allowed}, {"news.1", true, NoChannel}, {"*", true, NoChannel},
	} {
		r := request("get " + test.name)
		r.Keys, r.Channels = nil, []Channel{{1, test.isPattern}}
		if got := u.Check(u.Named("bob"), r).Reason; got != test.want {
			t.Errorf("%+v: got %d", test, got)
		}
	}
}

func TestPasswords(t *testing.T) {
	u := modified(t, New(testCatalog()), "bob", "on >a >b <a")
	for password, want := range map[string]bool{"a": false, "b": true, "": false} {
		if got := u.Named("bob").Accepts([]byte(password)); got != want {
			t.Errorf("%q is accepted: %v", password, got)
		}
	}
	for modifiers, want := range map[string]bool{"off": false, "on nopass": true, "resetpass": false} {
		if got := modified(t, u, "bob", modifiers).Named("bob").Accepts([]byte("any")); got != want {
			t.Errorf("%s: any password is accepted: %v", modifiers, got)
		}
	}
	if u.Named("nobody").Accepts(nil) {
		t.Error("a user that does not exist is accepted")
	}
	hashed := HashPasswords([][]byte{[]byte("on"), []byte(">a"), []byte("<a")})
	if got := fmt.Sprintf("%.3s", hashed); got != "[on #ca !ca]" {
		t.Errorf("hashed: %s", got)
	}
}

// TestDeletedUsers: a new user with the name of a deleted one is a different user.
func TestDeletedUsers(t *testing.T) {
	u := modified(t, New(testCatalog()), "bob", "on")
	id := u.Named("bob").ID
	u, n := u.Delete([]string{"bob", "nobody", "default"})
	if n != 1 || u.ByID(id) != nil || u.Default() == nil {
		t.Errorf("%d deleted, bob is %v", n, u.ByID(id))
	}
	u = modified(t, u, "bob", "on")
	if u.ByID(id) != nil || u.Named("bob").ID == id {
		t.Error("connections of the deleted bob have the rights of the new one")
	}
}

func TestLoad(t *testing.T) {
	u := modified(t, modified(t, New(testCatalog()), "ann", "on >x ~a +get"), "bob", "on")
	ann, bob := u.Named("ann").ID, u.Named("bob").ID
	lines := strings.Split(u.File(nil), "\n")
	changed, errText := u.Load(append(lines, "", "user eve on"), Options{})
	if errText != "" || changed.Named("ann").ID != ann || changed.Named("eve") == nil {
		t.Fatalf("%s", errText)
	}
	changed, errText = u.Load([]string{"user bob off", "user default off"}, Options{})
	if errText != "" || changed.Named("bob").ID == bob || changed.Named("ann") != nil || changed.Default().IsOn() {
		t.Errorf("%s, now %s", errText, changed.File(nil))
	}
	_, errText = u.Load([]string{"user bob on", "user bob off", "bob", "user eve +nosuch"}, Options{})
	want := "ERR line 2: Duplicate user 'bob' found. line 3: should start with user keyword followed by the username. " +
		"line 4: " + resp.ACLModifier("+nosuch", resp.ACLUnknown)[4:] + ". " + resp.ACLNothingLoaded
	if errText != want {
		t.Errorf("got  %s\nwant %s", errText, want)
	}
}

// TestSnapshot writes random users to a snapshot and to a file, and reads them again. Their next change
// must have the same result, too.
func TestSnapshot(t *testing.T) {
	words := strings.Fields("on off nopass resetpass >a >b <a ~* ~a* ~b %R~c %W~c allkeys resetkeys &* &x resetchannels " +
		"+@all -@all +@read -@string +get -get +config -config|set +select|0 +select reset clearselectors (~a) (+@all) " +
		"%R~* %W~* %RW~* ~ & %R (%RW~*)")
	words = append(words, "(%R~* ~a %W~*)", "~a\u00a0~*", "&a\u3000b", "(~a\u00a0b)", "+select|\u2003", "~\xc2")
	for seed := range uint64(300) {
		rng, u := rand.New(rand.NewPCG(seed, 0)), New(testCatalog())
		for range 20 {
			var modifiers []string
			for range rng.IntN(6) {
				modifiers = append(modifiers, words[rng.IntN(len(words))])
			}
			name := []string{"ann", "bob", "default", "a\u00a0b"}[rng.IntN(4)]
			u, _ = u.Set(name, modifiers, Options{AllChannels: rng.IntN(2) == 0}) // after an error nothing has changed
			if rng.IntN(10) == 0 {
				u, _ = u.Delete([]string{"ann"})
			}
		}
		read, err := Restore(u.AppendTo(nil), testCatalog())
		if err != nil {
			t.Fatalf("seed %d: %v\n%s", seed, err, u.File(nil))
		}
		if read.Digest() != u.Digest() || read.File(nil) != u.File(nil) || read.bytes != u.bytes {
			t.Fatalf("seed %d:\n%s\n%s", seed, u.File(nil), read.File(nil))
		}
		for _, user := range u.All() {
			one, _ := u.Set(user.Name, []string{"~next"}, Options{})
			if other, _ := read.Set(user.Name, []string{"~next"}, Options{}); one.Digest() != other.Digest() {
				t.Fatalf("seed %d: after one more rule\n%s\n%s", seed, one.File(nil), other.File(nil))
			}
		}
		loaded, errText := u.Load(strings.Split(u.File(nil), "\n"), Options{})
		if errText != "" || loaded.File(nil) != u.File(nil) {
			t.Fatalf("seed %d: %s\n%s\n%s", seed, errText, u.File(nil), loaded.File(nil))
		}
	}
}

// TestOldSnapshots: the preview writes %RW~* as ~*, also before other patterns.
func TestOldSnapshots(t *testing.T) {
	for _, rules := range []string{"%R~* ~a %W~*", "~a %RW~*", "~* (%RW~* ~a)", "%RW~* ~a (~*)"} {
		u := modified(t, New(testCatalog()), "default", "resetkeys "+rules)
		old := appendModifiers([]byte{1, 0, 1}, u.Default(), (*selector).listed)
		if read, err := Restore(old, testCatalog()); err != nil || read.Digest() != u.Digest() || read.File(nil) != u.File(nil) {
			t.Errorf("%s: %v", rules, err)
		}
	}
}

// TestSpacesOfUnicode: as in Redis, they are ordinary characters.
func TestSpacesOfUnicode(t *testing.T) {
	line := string(HashPasswordsOfLine([]byte("user bob on >pass\u00a0word (+get ~a\u00a0~*)")))
	u, errText := New(testCatalog()).Load([]string{line}, Options{})
	r := request("get secret")
	r.Keys = []Key{{1, Read}}
	if bob := u.Named("bob"); !bob.Accepts([]byte("pass\u00a0word")) || u.Check(bob, r).Reason != NoKey {
		t.Errorf("%s%s", errText, u.File(nil))
	}
}

func FuzzRestore(f *testing.F) {
	c := testCatalog()
	f.Add(New(c).AppendTo(nil))
	f.Fuzz(func(t *testing.T, b []byte) {
		if u, err := Restore(b, c); err == nil && u.Default() == nil {
			t.Error("there is no default user")
		}
	})
}

// TestManyUsers: a file may have many lines.
func TestManyUsers(t *testing.T) {
	lines := make([]string, maxUsers+2)
	for i := range lines {
		lines[i] = fmt.Sprint("user u", i*7919%len(lines))
	}
	if _, errText := New(testCatalog()).Load(lines, Options{}); errText != resp.ErrUsersTooLong {
		t.Errorf("too many: %s", errText)
	}
	u, errText := New(testCatalog()).Load(lines[:maxUsers-1], Options{})
	if errText != "" || len(u.All()) != maxUsers {
		t.Fatalf("%d users, %s", len(u.All()), errText)
	}
	if read, err := Restore(u.AppendTo(nil), testCatalog()); err != nil || read.Digest() != u.Digest() {
		t.Errorf("restored: %v", err)
	}
	if _, errText := u.Set("one more", nil, Options{}); errText != resp.ErrUserName {
		t.Errorf("a name with blanks: %s", errText)
	}
	if _, errText := u.Set("more", nil, Options{}); errText != resp.ErrUsersTooLong {
		t.Errorf("one more: %s", errText)
	}
}

// TestLimits: the memory for users and the time for checks are limited.
func TestLimits(t *testing.T) {
	u := New(testCatalog())
	var patterns []string
	for i := range maxRules + 1 {
		patterns = append(patterns, fmt.Sprintf("~*a*%d", i))
	}
	for _, modifiers := range [][]string{patterns, {"~" + strings.Repeat("a", maxBytes)}, make([]string, 5*maxRules)} {
		if _, errText := u.Set("bob", modifiers, Options{}); errText != resp.ErrUserTooLong {
			t.Errorf("%d modifiers: %s", len(modifiers), errText)
		}
	}
	u, errText := u.Set("bob", append(patterns[:1000], "+get"), Options{})
	if errText != "" {
		t.Fatal(errText)
	}
	r := request("get a")
	r.Args[1] = []byte(strings.Repeat("b", 1000))
	r.Keys = make([]Key, 1_000_000)
	for i := range r.Keys {
		r.Keys[i] = Key{1, Read}
	}
	if got := u.Check(u.Named("bob"), r).Reason; got != NoKey {
		t.Errorf("the first key is denied with reason %d", got)
	}
	u = modified(t, u, "bob", "~b*")
	if got := u.Check(u.Named("bob"), r).Reason; got != TooManySteps {
		t.Errorf("many keys and rules: %d", got)
	}
}

func TestTheTextsOfAUserShareTheirMemory(t *testing.T) {
	const spanBytes = 8 << 10
	var modifiers []string
	for i := range 60 {
		text := strings.Repeat("x", 16+i)
		modifiers = append(modifiers, "+get|"+text, "~"+text)
	}
	before := modified(t, New(testCatalog()), "u", strings.Join(modifiers, " "))
	for _, users := range []*Users{before, before.Defragmented()} {
		s, spans := users.Named("u").selectors[0], map[uintptr]bool{}
		for i := range s.keys {
			spans[uintptr(unsafe.Pointer(&s.keys[i].text[0]))/spanBytes] = true
			spans[uintptr(unsafe.Pointer(unsafe.StringData(s.rules[i])))/spanBytes] = true
		}
		if len(spans) > 4 || string(users.AppendTo(nil)) != string(before.AppendTo(nil)) || users.Digest() != before.Digest() {
			t.Errorf("the texts are in %d spans, or the users have changed", len(spans))
		}
	}
}
