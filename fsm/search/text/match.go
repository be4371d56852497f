package text

import "unicode/utf8"

// maxEdits is the highest distance that FT.SPELLCHECK can ask for.
const maxEdits = 4

// IsWithinDistance reports whether a becomes b with at most so many edits, from 0 to 4. An edit inserts,
// removes or replaces one character (Levenshtein). The time is proportional to the length times edits.
func IsWithinDistance(a, b []byte, edits int) bool {
	// Only the cells near the diagonal of the usual table can be low enough. After i characters of a, band[k]
	// is their distance to the first i+k-edits characters of b, and window[k] is the last of these.
	var band [2*maxEdits + 2]int
	var window [2*maxEdits + 1]rune
	width, tooFar := 2*edits+1, edits+1
	lengthA, lengthB := utf8.RuneCount(a), utf8.RuneCount(b)
	if max(lengthA-lengthB, lengthB-lengthA) > edits {
		return false
	}
	for k := range band {
		band[k] = tooFar
	}
	band[edits] = 0
	for k := edits + 1; k < width; k++ {
		band[k] = k - edits
		window[k], b = cutCharacter(b)
	}
	for len(a) > 0 {
		var r rune
		r, a = cutCharacter(a)
		copy(window[:], window[1:width])
		window[width-1], b = cutCharacter(b)
		left, lowest := tooFar, tooFar
		for k := range width {
			diagonal := band[k]
			if window[k] != r {
				diagonal++
			}
			band[k] = min(diagonal, left+1, band[k+1]+1)
			left, lowest = band[k], min(lowest, band[k])
		}
		if lowest > edits {
			return false
		}
	}
	return band[lengthB-lengthA+edits] <= edits
}

// comparisonsPerStep is the number of characters that MatchesWildcard compares in about 100 ns.
const comparisonsPerStep = 16

// MatchesWildcard reports whether all of s matches the pattern. In it, * stands for any characters, ? stands for
// one, and a backslash makes the next character an ordinary one.
//
// The time is at most proportional to the product of the lengths. The function reports it to count, which may
// panic. It does not report the first step.
func MatchesWildcard(pattern, s []byte, count func(steps int)) bool {
	// Only the last star ever needs to take more characters.
	var patternAfterStar, textAfterStar []byte
	hasStar := false
	for comparisons := 1; len(pattern) > 0 || len(s) > 0; comparisons++ {
		if comparisons%comparisonsPerStep == 0 {
			count(1)
		}
		switch {
		case len(pattern) > 0 && pattern[0] == '*':
			pattern = pattern[1:]
			if len(pattern) == 0 {
				return true
			}
			hasStar, patternAfterStar, textAfterStar = true, pattern, s
			continue
		case len(s) == 0:
			return false
		}
		var isEqual bool
		isEqual, pattern, s = matchCharacter(pattern, s)
		if !isEqual {
			if !hasStar {
				return false
			}
			_, textAfterStar = cutCharacter(textAfterStar)
			pattern, s = patternAfterStar, textAfterStar
		}
	}
	return true
}

// matchCharacter compares the first character of s with the beginning of the pattern, which is not a star.
func matchCharacter(pattern, s []byte) (isEqual bool, restOfPattern, restOfText []byte) {
	got, s := cutCharacter(s)
	want, pattern := cutCharacter(pattern)
	switch {
	case want == '?':
		want = got
	case want == '\\' && len(pattern) > 0:
		want, pattern = cutCharacter(pattern)
	}
	return got == want, pattern, s
}

// endOfText is the character that an empty text begins with.
const endOfText rune = -1

// cutCharacter returns the first character and the rest. Each invalid byte gets its own negative number.
func cutCharacter(text []byte) (rune, []byte) {
	r, size := utf8.DecodeRune(text)
	switch {
	case size == 0:
		r = endOfText
	case size == 1 && r == utf8.RuneError:
		r = -rune(text[0])
	}
	return r, text[size:]
}
