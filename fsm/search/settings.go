package search

import (
	"redoubt/fsm/command"
	"redoubt/fsm/search/index"
)

// Defaults are the settings of the cluster that change the answers of searches.
type Defaults struct {
	Dialect    int
	Scorer     index.Scorer
	TimeoutMs  int // 0: none
	TanhFactor int // the scorer BM25STD.TANH divides by it
}

// DefaultScorers are the values of search-default-scorer. Their positions are stored, so a new one comes last.
var DefaultScorers = []string{
	"BM25STD", "BM25", "TFIDF", "TFIDF.DOCNORM", "DISMAX", "DOCSCORE", "BM25STD.NORM", "BM25STD.TANH", "HAMMING",
}

// settingCommands have their handlers in package server, which knows the parameters of the node too.
func settingCommands() []Command {
	return []Command{{Spec: command.Spec{
		Name: "ft.config", Arity: -3, Flags: command.FlagAdmin | command.FlagNoScript,
		Categories: command.CategoryAdmin,
		StandsFor: func(args [][]byte) []string {
			if len(args) > 1 && command.OptionIs(args[1], "SET") {
				return []string{"config|set"}
			}
			return nil
		},
		Complexity: "O(1)", Syntax: "<GET option | HELP option | SET option [setting]>",
		Summary: "Returns or changes the settings of search, under the names of the module.",
		Differences: "SET is CONFIG SET of the [parameter](SETTINGS.md#parameters-of-redis), " +
			"and needs the right to it. Scripts cannot call FT.CONFIG.",
	}}}
}
