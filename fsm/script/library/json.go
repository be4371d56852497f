package library

import (
	"math"
	"slices"
	"strconv"

	"redoubt/fsm/script/lua"
)

// A table with these elements holds the settings of one cjson table. All functions of that
// cjson table hold it.
const (
	jsonSparseConvert = iota + 1 // sparse arrays become objects
	jsonSparseRatio
	jsonSparseSafe
	jsonEncodeDepth
	jsonDecodeDepth
	jsonEncodeInvalid // 0: infinite numbers and NaN are an error; 1: they are written; 2: as null
	jsonDecodeInvalid
	jsonKeepBuffer
	jsonPrecision
)

var jsonDefaults = []float64{0, 2, 10, 1000, 1000, 0, 1, 1, 14}

// maxJSONDepth bounds the nesting, independent of the settings.
const maxJSONDepth = 4000

var jsonFunctions = functions{
	{"encode", jsonEncode},
	{"decode", jsonDecode},
	{"encode_sparse_array", func(c *lua.Call) {
		checkCount(c, 3)
		jsonChoice(c, jsonSparseConvert, "off", "on")
		jsonNumber(c, 2, jsonSparseRatio, 0, math.MaxInt32)
		jsonNumber(c, 3, jsonSparseSafe, 0, math.MaxInt32)
	}},
	{"encode_max_depth", jsonNumberSetting(jsonEncodeDepth, 1, math.MaxInt32)},
	{"decode_max_depth", jsonNumberSetting(jsonDecodeDepth, 1, math.MaxInt32)},
	{"encode_number_precision", jsonNumberSetting(jsonPrecision, 1, 14)},
	{"encode_keep_buffer", jsonChoiceSetting(jsonKeepBuffer, "off", "on")},
	{"encode_invalid_numbers", jsonChoiceSetting(jsonEncodeInvalid, "off", "on", "null")},
	{"decode_invalid_numbers", jsonChoiceSetting(jsonDecodeInvalid, "off", "on")},
}

// newJSON returns a new cjson table with its own settings.
func newJSON(m *lua.Machine) *lua.Table {
	m.Charge(100)
	settings := m.NewTable(len(jsonDefaults), 0)
	for i, f := range jsonDefaults {
		settings.SetInt(i+1, lua.Number(f))
	}
	t := m.NewTable(0, len(jsonFunctions)+4)
	for _, f := range jsonFunctions {
		t.SetString(f.name, m.NewFunction(f.call, settings.Value()))
	}
	t.SetString("new", m.NewFunction(func(c *lua.Call) { c.Push(newJSON(c.Machine()).Value()) }))
	t.SetString("null", lua.Null)
	t.SetString("_NAME", lua.String("cjson"))
	t.SetString("_VERSION", lua.String("2.1.0"))
	return t
}

func jsonSetting(c *lua.Call, setting int) int {
	f, _ := c.Held(0).AsTable().GetInt(setting).AsNumber()
	return int(f)
}

func setJSON(c *lua.Call, setting, value int) {
	c.Held(0).AsTable().SetInt(setting, lua.Number(float64(value)))
}

func checkCount(c *lua.Call, most int) {
	if c.Count() > most {
		c.BadArgument(most+1, "found too many arguments")
	}
}

func jsonNumberSetting(setting, lowest, highest int) lua.GoFunction {
	return func(c *lua.Call) {
		checkCount(c, 1)
		jsonNumber(c, 1, setting, lowest, highest)
	}
}

// jsonNumber changes a setting if the argument is not nil. Then it pushes the current value.
func jsonNumber(c *lua.Call, arg, setting, lowest, highest int) {
	if !c.Arg(arg).IsNil() {
		n := int32Argument(c, arg)
		if n < lowest || n > highest {
			c.BadArgument(1, "expected integer between "+strconv.Itoa(lowest)+" and "+strconv.Itoa(highest))
		}
		setJSON(c, setting, n)
	}
	pushInt(c, jsonSetting(c, setting))
}

func jsonChoiceSetting(setting int, choices ...string) lua.GoFunction {
	return func(c *lua.Call) {
		checkCount(c, 1)
		jsonChoice(c, setting, choices...)
	}
}

// jsonChoice is like jsonNumber, for a setting whose values have names. The first two values
// are false and true.
func jsonChoice(c *lua.Call, setting int, choices ...string) {
	switch arg := c.Arg(1); arg {
	case lua.Nil:
	case lua.False:
		setJSON(c, setting, 0)
	case lua.True:
		setJSON(c, setting, 1)
	default:
		choice := slices.Index(choices, c.String(1))
		if choice < 0 {
			c.BadArgument(1, "invalid option '"+c.Machine().Announced(c.String(1), 1)+"'")
		}
		setJSON(c, setting, choice)
	}
	if choice := jsonSetting(c, setting); choice > 1 {
		c.Push(lua.String(choices[choice]))
	} else {
		c.Push(lua.Bool(choice == 1))
	}
}
