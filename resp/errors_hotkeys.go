package resp

// The errors of HOTKEYS.
const (
	ErrHotKeysRunning    = "ERR hotkey tracking session already in progress"
	ErrHotKeysNotStopped = "ERR hotkey tracking session in progress, stop tracking first"
	ErrMetricsMissing    = "ERR METRICS parameter is required"
	ErrMetricsCount      = "ERR METRICS count must be > 0 and <= 2"
	ErrMetricsTooFew     = "ERR METRICS count does not match number of metric types provided"
	ErrMetricsUnknown    = "ERR METRICS no valid metrics passed. Supported: CPU|NET"
	ErrMetricsCPUTwice   = "ERR METRICS CPU defined more than once!"
	ErrMetricsNetTwice   = "ERR METRICS NET defined more than once!"
	ErrHotKeysCount      = "ERR COUNT must be between 1 and 64"
	ErrHotKeysDuration   = "ERR DURATION must be between 1 and 1000000"
	ErrHotKeysSample     = "ERR SAMPLE ratio must be positive"
	ErrHotKeysSlots      = "ERR SLOTS parameter cannot be used in non-cluster mode"
)
