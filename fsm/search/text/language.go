package text

import (
	"slices"
	"unicode/utf8"

	"github.com/blevesearch/snowballstem"
	"github.com/blevesearch/snowballstem/arabic"
	"github.com/blevesearch/snowballstem/danish"
	"github.com/blevesearch/snowballstem/dutch"
	"github.com/blevesearch/snowballstem/english"
	"github.com/blevesearch/snowballstem/finnish"
	"github.com/blevesearch/snowballstem/french"
	"github.com/blevesearch/snowballstem/german"
	"github.com/blevesearch/snowballstem/hungarian"
	"github.com/blevesearch/snowballstem/irish"
	"github.com/blevesearch/snowballstem/italian"
	"github.com/blevesearch/snowballstem/norwegian"
	"github.com/blevesearch/snowballstem/portuguese"
	"github.com/blevesearch/snowballstem/romanian"
	"github.com/blevesearch/snowballstem/russian"
	"github.com/blevesearch/snowballstem/spanish"
	"github.com/blevesearch/snowballstem/swedish"
	"github.com/blevesearch/snowballstem/tamil"
	"github.com/blevesearch/snowballstem/turkish"
)

// Language selects a stemmer.
type Language uint8

// Indexes store these numbers, so they must never change.
const (
	English    Language = 0
	Arabic     Language = 1
	Danish     Language = 2
	Dutch      Language = 3
	Finnish    Language = 4
	French     Language = 5
	German     Language = 6
	Hungarian  Language = 7
	Irish      Language = 8
	Italian    Language = 9
	Norwegian  Language = 10
	Portuguese Language = 11
	Romanian   Language = 12
	Russian    Language = 13
	Spanish    Language = 14
	Swedish    Language = 15
	Tamil      Language = 16
	Turkish    Language = 17
	Chinese    Language = 18 // it has no stems, and needs UnicodeRule
)

var languages = [...]struct {
	name string
	stem func(*snowballstem.Env) bool
}{
	English:    {"english", english.Stem},
	Arabic:     {"arabic", arabic.Stem},
	Danish:     {"danish", danish.Stem},
	Dutch:      {"dutch", dutch.Stem},
	Finnish:    {"finnish", finnish.Stem},
	French:     {"french", french.Stem},
	German:     {"german", german.Stem},
	Hungarian:  {"hungarian", hungarian.Stem},
	Irish:      {"irish", irish.Stem},
	Italian:    {"italian", italian.Stem},
	Norwegian:  {"norwegian", norwegian.Stem},
	Portuguese: {"portuguese", portuguese.Stem},
	Romanian:   {"romanian", romanian.Stem},
	Russian:    {"russian", russian.Stem},
	Spanish:    {"spanish", spanish.Stem},
	Swedish:    {"swedish", swedish.Stem},
	Tamil:      {"tamil", tamil.Stem},
	Turkish:    {"turkish", turkish.Stem},
	Chinese:    {"chinese", nil},
}

// maxStemmedBytes bounds the time of a stemmer, which may copy the word once for each of its letters.
const maxStemmedBytes = 100

// LanguageNamed returns the language with this English name. It ignores the case of ASCII letters.
func LanguageNamed(name []byte) (Language, bool) {
	for l, language := range languages {
		if slices.EqualFunc(name, []byte(language.name), func(a, b byte) bool { return lowerASCII(a) == b }) {
			return Language(l), true
		}
	}
	return English, false
}

// String returns the English name of the language, in lower case.
func (l Language) String() string { return languages[l].name }

// Stem returns the Snowball stem of a word in lower case. It returns word itself if this is its own stem, has
// no stem, is invalid UTF-8, or is longer than 100 bytes. Any other result is new memory.
func (l Language) Stem(word []byte) []byte {
	if l == Chinese || len(word) > maxStemmedBytes || !utf8.Valid(word) {
		return word
	}
	env := snowballstem.NewEnv(string(word))
	languages[l].stem(env)
	stem := env.Current()
	if stem == "" || stem == string(word) {
		return word
	}
	return []byte(stem)
}
