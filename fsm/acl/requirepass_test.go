package acl

import (
	"strings"
	"testing"
)

func TestWhichPasswordsAreInForce(t *testing.T) {
	node, o := NewRequirePass("first", "second"), Options{}
	for _, tc := range []struct{ changes, want string }{
		{"", "first second"},
		{">own", "first second own"},
		{"resetpass >own", "first second own"}, // as sent to a node without requirepass
		{"END resetpass >own", "own"},
		{"END reset on >own", "own"},
		{">own;END <first", "second own"},
		{"END <first;END >own", "second own"},
		{"END nopass", "first second own other"},
		{"END resetpass >own;nopass requirepass", "first second"},
		{"user default on >own", "own"},
		{"user default on >own requirepass", "first second own"},
		{"user default on", ""},
		{"user default on nopass norequirepass", "first second"},
		{"END resetpass >own;user other on >other", "first second"},
	} {
		users, errText := New(testCatalog()), ""
		for change := range strings.SplitSeq(strings.ReplaceAll(tc.changes, "END", node.End()), ";") {
			if strings.HasPrefix(change, "user") {
				users, errText = users.Load([]string{change}, o)
			} else {
				users, errText = users.Set(DefaultUser, strings.Fields(change), o)
			}
			if errText != "" {
				t.Fatalf("%s: %s", tc.changes, errText)
			}
		}
		restored, err := Restore(users.AppendTo(nil), testCatalog())
		if err != nil || restored.Digest() != users.Digest() {
			t.Fatalf("%s: the snapshot differs: %v", tc.changes, err)
		}
		var accepted []string
		for _, password := range []string{"first", "second", "own", "other"} {
			if restored.Default().WithRequirePass(node).Accepts([]byte(password)) {
				accepted = append(accepted, password)
			}
		}
		if got := strings.Join(accepted, " "); got != tc.want {
			t.Errorf("%s: the passwords are %q, want %q", tc.changes, got, tc.want)
		}
	}
}

func TestOnlyTheDefaultUserEndsRequirePass(t *testing.T) {
	users := New(testCatalog())
	for _, modifier := range []string{TakeRequirePass, EndRequirePass} {
		if _, errText := users.Set("other", []string{modifier}, Options{}); errText == "" {
			t.Errorf("another user takes %s", modifier)
		}
	}
	if other, _ := users.Set("other", []string{"on"}, Options{}); other.Named("other").TakesRequirePass() {
		t.Error("another user takes requirepass")
	}
}
