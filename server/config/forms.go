package config

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"redoubt/fsm"
)

// form describes the valid values of a Parameter.
type form struct {
	// read returns a value as CONFIG GET shows it. Its errors have the texts of Redis.
	read func(text string) (string, error)
	// isList: the value may be several words of a line or of the command line.
	isList bool
}

var (
	anyText    = form{read: func(text string) (string, error) { return text, nil }}
	anyWords   = form{read: anyText.read, isList: true}
	hosts      = anyWords
	count      = between(0, math.MaxInt32)
	positive   = between(1, math.MaxInt32)
	longCount  = between(0, math.MaxInt64)
	portNumber = between(0, math.MaxUint16)

	yesOrNo = form{read: func(text string) (string, error) {
		text = strings.ToLower(text)
		if text != "yes" && text != "no" {
			return "", errors.New("argument must be 'yes' or 'no'")
		}
		return text, nil
	}}

	primary = form{isList: true, read: func(text string) (string, error) {
		if strings.EqualFold(text, "no one") {
			return "", nil
		}
		return text, nil
	}}

	fileMode = form{read: func(text string) (string, error) {
		n, err := strconv.ParseUint(text, 8, 9)
		if err != nil {
			return "", errors.New("argument must be an octal number up to 777")
		}
		return strconv.FormatUint(n, 8), nil
	}}

	savePoints = listOf(func(words []string) error {
		for i, word := range words { // seconds from 1 on, and changes from 0 on, in turn
			if n, err := strconv.ParseInt(word, 10, 64); err != nil || n < int64(1-i%2) || len(words)%2 != 0 {
				//lint:ignore ST1005 the text of Redis
				return errors.New("Invalid save parameters")
			}
		}
		return nil
	})

	oomScores = listOf(func(words []string) error {
		if len(words) != 3 {
			return errors.New("wrong number of arguments")
		}
		for _, word := range words {
			if n, err := strconv.Atoi(word); err != nil || n < -2000 || n > 2000 {
				//lint:ignore ST1005 the text of Redis
				return errors.New("Invalid oom-score-adj-values, elements must be between -2000 and 2000.")
			}
		}
		return nil
	})

	percentiles = listOf(func(words []string) error {
		for i, word := range words {
			p, err := strconv.ParseFloat(word, 64)
			switch {
			case err != nil || math.IsNaN(p):
				//lint:ignore ST1005 the text of Redis
				return errors.New("Invalid latency-tracking-info-percentiles parameters")
			case p < 0 || p > 100:
				return errors.New("latency-tracking-info-percentiles parameters should sit between [0.0,100.0]")
			}
			words[i] = strconv.FormatFloat(p, 'f', -1, 64)
		}
		return nil
	})

	shutdownOptions = listOf(func(words []string) error {
		if len(words) == 0 {
			words = []string{""}
		}
		for _, word := range words {
			if _, err := oneOf("default save nosave now force").read(word); err != nil {
				return err
			}
		}
		if slices.Contains(words, "save") && slices.Contains(words, "nosave") {
			return errors.New("shutdown options SAVE and NOSAVE can't be used simultaneously")
		}
		return nil
	})
)

// listOf takes a function that checks the words. It may also change how they are written.
func listOf(check func(words []string) error) form {
	return form{isList: true, read: func(text string) (string, error) {
		words := strings.Fields(strings.ToLower(text))
		err := check(words)
		return strings.Join(words, " "), err
	}}
}

// oneOf takes words with spaces between them.
func oneOf(words string) form {
	return form{read: func(text string) (string, error) {
		text = strings.ToLower(text)
		if !slices.Contains(strings.Fields(words), text) {
			return "", errors.New("argument(s) must be one of the following: " + strings.ReplaceAll(words, " ", ", "))
		}
		return text, nil
	}}
}

func between(low, high int64) form {
	return form{read: func(text string) (string, error) {
		switch n, err := strconv.ParseInt(text, 10, 64); {
		case err != nil || strconv.FormatInt(n, 10) != text:
			return "", errors.New("argument couldn't be parsed into an integer")
		case n < low || n > high:
			return "", fmt.Errorf("argument must be between %d and %d inclusive", low, high)
		}
		return text, nil
	}}
}

func size(low int64) form {
	return form{read: func(text string) (string, error) {
		n, ok := fsm.ParseMemory(cmp.Or(text, "0"))
		if !ok {
			return "", errors.New("argument must be a memory value")
		}
		return between(low, math.MaxInt64).read(strconv.FormatInt(n, 10))
	}}
}

// clamped accepts the same numbers as f, and moves them into a smaller range.
func (f form) clamped(low, high int64) form {
	return form{read: func(text string) (string, error) {
		text, err := f.read(text)
		n, _ := strconv.ParseInt(text, 10, 64)
		return strconv.FormatInt(min(max(n, low), high), 10), err
	}}
}
