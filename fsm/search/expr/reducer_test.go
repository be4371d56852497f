package expr

import (
	"bytes"
	"testing"
)

var group = []map[string]Value{
	{"n": NumberOf(10), "s": str("b"), "tags": list(str("x"), str("y"))},
	{"n": str("3"), "s": str("a"), "rank": NumberOf(2), "tags": list(str("y"), str("z"))},
	{"n": NumberOf(8), "s": str("b"), "rank": NumberOf(1), "tags": str("x")},
	{"n": str("many"), "s": null, "rank": NumberOf(2)},
	{},
}

func reduce(clause string, seed uint64) (Value, error) {
	words := bytes.Split([]byte(clause), []byte(" "))
	r, err := ParseReducer(words[0], words[1:])
	if err != nil {
		return Value{}, err
	}
	a := r.New(&tally{}, seed)
	properties := make([]Value, len(r.Properties()))
	for _, row := range group {
		for i, name := range r.Properties() {
			properties[i] = row[name]
		}
		a.Add(properties)
	}
	return a.Result(), nil
}

var reducerExamples = map[string]string{
	"COUNT":                        "5",
	"count_distinct @s":            "2",
	"COUNT_DISTINCTISH tags":       "3",
	"SUM @n":                       "21",
	"SUM @none":                    "nan",
	"AVG @n":                       "7",
	"MIN @n":                       "3",
	"MAX @n":                       "10",
	"MAX @none":                    "-inf",
	"STDDEV @n":                    "3.60555127546",
	"STDDEV @none":                 "0",
	"QUANTILE @n 0":                "3",
	"QUANTILE @n 0.5":              "8",
	"QUANTILE @n 1 500":            "10",
	"QUANTILE @none 0.5":           "nan",
	"TOLIST @s":                    "['b' 'a' null]",
	"TOLIST @tags":                 "['x' 'y' 'z']",
	"FIRST_VALUE @n":               "10",
	"FIRST_VALUE @rank":            "null",
	"FIRST_VALUE @n BY @rank":      "8",
	"FIRST_VALUE @n by @rank DESC": "'3'",
	"RANDOM_SAMPLE @rank 9":        "[2 1 2]",
	"RANDOM_SAMPLE @n 0":           "[]",

	"MEDIAN @n":             "No such reducer: MEDIAN",
	"COUNT @n":              "Count accepts 0 values only",
	"SUM":                   "Missing arguments for SUM",
	"FIRST_VALUE @n DESC":   "Unknown argument `DESC` at position 1 for FIRST_VALUE",
	"QUANTILE @n":           "Bad arguments for QUANTILE: Expected an argument, but none provided",
	"QUANTILE @n nan":       "Bad arguments for QUANTILE: Could not convert argument to expected type",
	"QUANTILE @n 2":         "Percentage must be between 0.0 and 1.0",
	"QUANTILE @n 1 0":       "Invalid resolution",
	"RANDOM_SAMPLE @n -1":   "Bad arguments for <sample size>: Value is outside acceptable bounds",
	"RANDOM_SAMPLE @n 1001": "Sample size too large",
}

func TestReducers(t *testing.T) {
	for clause, want := range reducerExamples {
		v, err := reduce(clause, 1)
		got := show(v)
		if err != nil {
			got = err.Error()
		}
		if got != want {
			t.Errorf("%s is %s, want %s", clause, got, want)
		}
	}
}

func TestDefaultName(t *testing.T) {
	r, err := ParseReducer([]byte("QUANTILE"), bytes.Fields([]byte("@Price 0.5")))
	if err != nil {
		t.Fatal(err)
	}
	if want := "__generated_aliasquantileprice,0.5"; r.DefaultName() != want {
		t.Errorf("the name is %s, want %s", r.DefaultName(), want)
	}
}

func TestSamplesAreFair(t *testing.T) {
	chosen := map[string]int{}
	for seed := range uint64(2000) {
		sample, _ := reduce("RANDOM_SAMPLE @n 2", seed)
		for _, item := range sample.List {
			chosen[show(item)]++
		}
	}
	for _, row := range group[:4] {
		if n := chosen[show(row["n"])]; n < 900 || n > 1100 {
			t.Errorf("%s is in %d of 2000 samples, want about half", show(row["n"]), n)
		}
	}
}

func TestKeptValuesAreCounted(t *testing.T) {
	for _, clause := range []string{"TOLIST @n", "COUNT_DISTINCT @n", "QUANTILE @n 1", "RANDOM_SAMPLE @n 1000"} {
		words := bytes.Fields([]byte(clause))
		r, _ := ParseReducer(words[0], words[1:])
		var got tally
		a := r.New(&got, 0)
		for i := range 1000 {
			a.Add([]Value{NumberOf(float64(i))})
		}
		if got.steps < 1000 || got.bytes < 8000 {
			t.Errorf("%s counts %+v for 1000 numbers", clause, got)
		}
	}
}

func FuzzReducer(f *testing.F) {
	for clause := range reducerExamples {
		f.Add(clause)
	}
	f.Fuzz(func(t *testing.T, clause string) {
		v, err := reduce(clause, 1)
		if err == nil && v.Kind == Missing {
			t.Error("the result is Missing")
		}
	})
}
