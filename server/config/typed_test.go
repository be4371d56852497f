package config

import (
	"encoding/binary"
	"fmt"
	"maps"
	"strings"
	"testing"
	"unicode/utf16"
)

func inUTF16(order binary.AppendByteOrder, text string) string {
	var b []byte
	for _, unit := range utf16.Encode([]rune(text)) {
		b = order.AppendUint16(b, unit)
	}
	return string(b)
}

// savedForms returns a text as editors and shells save it.
func savedForms(text string) map[string]string {
	windows := strings.ReplaceAll(text, "\n", "\r\n")
	return map[string]string{
		"CR LF": windows, "CR": strings.ReplaceAll(text, "\n", "\r"), "no last line end": strings.TrimSuffix(text, "\n"),
		"UTF-8 with a mark": "\ufeff" + windows,
		"UTF-16 LE":         inUTF16(binary.LittleEndian, "\ufeff"+windows),
		"UTF-16 BE":         inUTF16(binary.BigEndian, "\ufeff"+text),
	}
}

// typedFile is a way in which a node gets a file.
type typedFile struct {
	name, clean string
	load        func(t *testing.T, text string) (*Settings, error)
}

func typedFiles() []typedFile {
	const settings = "# one\nrequirepass rivér\nmaxmemory 1mb\n"
	byFlags := func(flags ...string) func(*testing.T, string) (*Settings, error) {
		return func(t *testing.T, text string) (*Settings, error) {
			return Load(append(flags, writeFile(t, text)), nil)
		}
	}
	return []typedFile{
		{"settings", settings, byFlags("--config")},
		{"included", settings, byFlags("--include")},
		{"standard input", settings, func(_ *testing.T, text string) (*Settings, error) {
			return LoadAsRedis([]string{"-"}, nil, strings.NewReader(text))
		}},
		{"users", "# two\nuser default off\nuser app on >rivér ~* +@all\n", byFlags("--cluster-secret", "s", "--aclfile")},
		{"secret", "rivér\n", byFlags("--cluster-secret-file")},
		{"second secret", "rivér\n", byFlags("--cluster-secret", "s", "--cluster-secret-second-file")},
		{"password", "rivér\n", func(t *testing.T, text string) (*Settings, error) {
			return shape{line: "REDIS_PASSWORD_FILE=/pw", mounts: "/bitnami", files: files{"/pw": text}}.load(t)
		}},
	}
}

// read returns what a node takes from the text, and all that it says.
func (f typedFile) read(t *testing.T, text string) (meaning, said string) {
	s, err := f.load(t, text)
	if err != nil {
		return "", err.Error()
	}
	users, err := s.FirstUsers()
	check(t, err)
	meaning = fmt.Sprintf("%q %q %d %q", s.RequirePass, s.ClusterSecrets(), s.MaxMemoryBytes, users)
	return meaning, strings.Join(s.Warnings(), "\n")
}

func TestSavedFilesAreReadLikeCleanOnes(t *testing.T) {
	for _, f := range typedFiles() {
		want, wantSaid := f.read(t, f.clean)
		for form, text := range savedForms(f.clean) {
			if got, said := f.read(t, text); got == "" || got != want || said != wantSaid {
				t.Errorf("%s, %s: %s (%s), want %s", f.name, form, got, said, want)
			}
		}
	}
}

func TestAmbiguousFilesNameTheCause(t *testing.T) {
	for _, f := range typedFiles() {
		causes := map[string]string{
			inUTF16(binary.LittleEndian, strings.ReplaceAll(f.clean, "é", "e")): "UTF-16",
			strings.ReplaceAll(f.clean, "rivér", "rivér\u200b"):                 "U+200B",
			f.clean + "\ufeff" + f.clean:                                        "U+FEFF",
		}
		if strings.Contains(f.clean, " ") {
			causes[strings.ReplaceAll(f.clean, " ", "\u00a0")] = "U+00A0"
		} else {
			causes["rivér \n"], causes["rivér\n  \n"] = "white space", "white space"
			causes["rivér\nrivér\n"] = "several lines"
		}
		for text, cause := range causes {
			if _, said := f.read(t, text); !strings.Contains(said, cause) || strings.Contains(said, "riv") {
				t.Errorf("%s, %q: the message must name %q and no password: %s", f.name, text, cause, said)
			}
		}
	}
}

// This is what "echo 'requirepass river' >> FILE" makes of a file in UTF-16. Its letters would reveal the password.
func TestNameInAnotherEncodingIsNotShown(t *testing.T) {
	_, err := Load([]string{"--config", writeFile(t, inUTF16(binary.LittleEndian, "\ufeffid n1\n")+"requirepass river\n")}, nil)
	if err == nil || !strings.HasSuffix(err.Error(), ":2: the name of the setting is not ASCII, as in a file with two encodings") {
		t.Errorf("the error is %v", err)
	}
}

// Otherwise this line would make another user, and leave the default user open.
func TestNameOfAUserHasNoSpecialSpace(t *testing.T) {
	_, err := Load([]string{"--aclfile", writeFile(t, "user default\u00a0off\n")}, nil)
	if err == nil || !strings.Contains(err.Error(), "U+00A0") {
		t.Errorf("the error is %v", err)
	}
}

func TestWordsAreReadInAnyCase(t *testing.T) {
	words := map[string]string{"heartbeat": "30ms", "changes-retention": "24h", "cluster-addr": "auto", "fsync": "no"}
	for _, row := range Rows() {
		if row.Enum != nil {
			words[row.Name] = row.Enum[len(row.Enum)-1]
		}
	}
	for name, word := range words {
		want, wantErr := Load([]string{"--" + name, word}, nil)
		got, err := Load([]string{"--" + name, strings.ToUpper(word)}, nil)
		if fmt.Sprint(err) != fmt.Sprint(wantErr) || err == nil && !maps.Equal(got.Parameters(), want.Parameters()) {
			t.Errorf("%s %s differs in capitals: %v", name, word, err)
		}
	}
	load(t, "--aclfile", writeFile(t, "USER >name ON >pw +@ALL\n"))
}
