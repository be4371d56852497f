package search

import "redoubt/fsm/search/index"

// defaults are the settings of the cluster that change the answers of searches.
type defaults struct {
	dialect int
	scorer  index.Scorer
}

func defaultsOf(Call) defaults { return defaults{dialect: 1, scorer: index.BM25} }
