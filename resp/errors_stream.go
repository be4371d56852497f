package resp

// The errors of XNACK.
const (
	ErrXNackMode       = "ERR mode must be SILENT, FAIL, or FATAL"
	ErrXNackCount      = "ERR numids must be a positive integer"
	ErrXNackIDsMissing = "ERR number of IDs doesn't match numids"
	ErrXNackRetryCount = "ERR Invalid RETRYCOUNT value, must be >= 0"
	ErrXNackNoIDs      = "ERR syntax error, expected IDS keyword"
)

// UnrecognizedXNack is the reply to an unknown option.
func UnrecognizedXNack(option []byte) string {
	return "ERR Unrecognized XNACK option '" + cString(option) + "'"
}

// The errors of XADD with IDMP or IDMPAUTO, of XCFGSET and of XIDMPRECORD.
const (
	ErrIDMPTwice          = "ERR syntax error, IDMP/IDMPAUTO specified multiple times"
	ErrIDMPAutoNoProducer = "ERR syntax error, IDMPAUTO requires a non-empty producer ID"
	ErrIDMPNoProducer     = "ERR syntax error, IDMP requires a non-empty producer ID"
	ErrIDMPNoID           = "ERR syntax error, IDMP requires a non-empty idempotent ID"
	ErrIDMPExplicitID     = "ERR syntax error, IDMP/IDMPAUTO can be used only with auto-generated IDs"
	ErrIDMPDurationTwice  = "ERR IDMP-DURATION specified multiple times"
	ErrIDMPDurationRange  = "ERR IDMP-DURATION must be between 1 and 86400 seconds"
	ErrIDMPMaxSizeTwice   = "ERR IDMP-MAXSIZE specified multiple times"
	ErrIDMPMaxSizeRange   = "ERR IDMP-MAXSIZE must be between 1 and 10000 entries"
	ErrXCfgSetNothing     = "ERR At least one parameter must be specified"
	ErrRecordNoProducer   = "ERR producer ID must be non-empty"
	ErrRecordNoID         = "ERR idempotent ID must be non-empty"
	ErrRecordNoEntry      = "ERR No such message in stream"
	ErrRecordConflict     = "ERR IID already exists for this producer with a different stream ID"
)
