package sim

import (
	"bytes"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
)

// Encode returns a plan in the format of plan files.
func (p *Plan) Encode() ([]byte, error) {
	b, err := json.MarshalIndent(p, "", "  ")
	return append(b, '\n'), err
}

// DecodePlan is the inverse of Encode.
func DecodePlan(b []byte) (*Plan, error) {
	var p Plan
	if err := json.Unmarshal(b, &p); err != nil {
		return nil, err
	}
	return &p, nil
}

// Save runs a plan and writes it to a directory, as plan.json. The trace is trace.txt. A history that
// cannot be explained is drawn in history.html.
func (p *Plan) Save(dir string) error {
	plan, err := p.Encode()
	if err != nil {
		return err
	}
	if err := os.MkdirAll(dir, 0o777); err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(dir, "plan.json"), plan, 0o666); err != nil {
		return err
	}
	var trace bytes.Buffer
	if res := (&Runner{Trace: &trace}).Run(p); res.picture != nil {
		err = res.picture(filepath.Join(dir, "history.html"))
	}
	return errors.Join(err, os.WriteFile(filepath.Join(dir, "trace.txt"), trace.Bytes(), 0o666))
}
