package probe

import (
	"strings"
	"testing"

	"redoubt/resp"
)

func TestAudit(t *testing.T) {
	const key = "demo:n1:0000000"
	there, nothing := resp.Value{Type: '$', Str: LedgerValue(key)}, resp.Value{Type: '$', Null: true}
	for _, tt := range []struct {
		name string
		out  Result
		v    resp.Value
		want string // part of the error
	}{
		{"confirmed and there", Acknowledged, there, ""},
		{"confirmed and lost", Acknowledged, nothing, "was confirmed and is not there"},
		{"refused and not there", Refused, nothing, ""},
		{"refused and there", Refused, there, "was refused and is there"},
		{"unknown and there", UnknownOutcome, there, ""},
		{"unknown and not there", UnknownOutcome, nothing, ""},
		{"another value", UnknownOutcome, resp.Value{Type: '$', Str: "x"}, "which nobody wrote"},
	} {
		audit, err := Ledger{{key, tt.out}}.Audit(func(...string) (resp.Value, error) {
			return resp.Value{Type: '*', Array: []resp.Value{tt.v}}, nil
		})
		if err != nil || (audit.TookEffect == 1) != (tt.name == "unknown and there") {
			t.Errorf("%s: %d writes took effect: %v", tt.name, audit.TookEffect, err)
		}
		got := strings.Join(audit.Violations, "; ")
		if (tt.want == "") != (got == "") || !strings.Contains(got, tt.want) {
			t.Errorf("%s: %q, want %q", tt.name, got, tt.want)
		}
	}
}
