package fsm

// These names go with their last users in other packages.
const (
	LowestLevel       = 4
	FirstLevel        = 1
	LevelNewSnapshots = 5
)
