package lua

// instruction is an operation with three small operands a, b, c and a large operand d. d is the
// index of a constant, or the distance of a jump from the next instruction.
type instruction uint64

type operation = uint8

// R is a register, K a constant, U a captured variable of an enclosing function.
const (
	opMove      operation = iota // R[a] = R[b]
	opConst                      // R[a] = K[d]
	opNil                        // R[a..b] = nil
	opBool                       // R[a] = b ~= 0; jump d
	opGetUp                      // R[a] = U[b]
	opSetUp                      // U[b] = R[a]
	opGetGlobal                  // R[a] = _G[K[d]]
	opSetGlobal                  // _G[K[d]] = R[a]
	opGetField                   // R[a] = R[b][K[d]]
	opSetField                   // R[a][K[d]] = R[b]
	opIndex                      // R[a] = R[b][R[c]]
	opSetIndex                   // R[a][R[b]] = R[c]
	opSelf                       // R[a+1] = R[b]; R[a] = R[b][K[d]]
	opNewTable                   // R[a] = {}, with room for d elements and 2^b/2 other keys
	opAdd                        // R[a] = R[b] + R[c], and so on in the order of the events
	opSub
	opMul
	opDiv
	opMod
	opPow
	opAddK // R[a] = R[b] + K[d]
	opSubK
	opMulK
	opDivK
	opModK
	opPowK
	opNeg        // R[a] = -R[b]
	opNot        // R[a] = not R[b]
	opLen        // R[a] = #R[b]
	opConcat     // R[a] = R[b] .. … .. R[c]
	opJump       // jump d
	opClose      // move the shared variables from R[a] on to the heap
	opEqual      // if (R[a] == R[b]) == c then jump d
	opLess       // the same for <
	opLessEqual  // and <=
	opEqualK     // if (R[a] == K[b]) == c then jump d
	opLessK      // if (R[a] < K[b]) == c then jump d
	opLessEqualK // the same for <=
	opMoreK      // and K[b] < R[a]
	opMoreEqualK // and K[b] <= R[a]
	opTest       // if truth(R[a]) == c then jump d
	opTestSet    // if truth(R[b]) == c then R[a] = R[b]; jump d
	opCall       // R[a..] = R[a](R[a+1]..), with b-1 arguments and c-1 results; 0: up to the top
	opTailCall   // return R[a](R[a+1]..), with b-1 arguments
	opReturn     // return R[a..], b-1 values; 0: up to the top
	opForPrep    // R[a] -= R[a+2]; jump d
	opForLoop    // R[a] += R[a+2]; if R[a] has not passed R[a+1] then R[a+3] = R[a]; jump d
	opIterate    // R[a+4..] = R[a](R[a+1], R[a+2]), with c results
	opIterated   // if R[a+4] ~= nil then R[a+2] = R[a+4]; jump d
	opSetList    // R[a][d..] = R[a+1..], b values; 0: up to the top
	opClosure    // R[a] = the function number d
	opVararg     // R[a..] = …, b-1 values; 0: all, up to the top
)

func encode(op operation, a, b, c, d int) instruction {
	return instruction(op) | instruction(uint8(a))<<8 | instruction(uint8(b))<<16 | instruction(uint8(c))<<24 |
		instruction(uint32(int32(d)))<<32
}

func (i instruction) op() operation { return operation(i) }
func (i instruction) a() uint8      { return uint8(i >> 8) }
func (i instruction) b() uint8      { return uint8(i >> 16) }
func (i instruction) c() uint8      { return uint8(i >> 24) }
func (i instruction) d() int        { return int(int32(i >> 32)) }

func (i instruction) withA(a int) instruction { return i&^(0xFF<<8) | instruction(uint8(a))<<8 }
func (i instruction) withB(b int) instruction { return i&^(0xFF<<16) | instruction(uint8(b))<<16 }
func (i instruction) withC(c int) instruction { return i&^(0xFF<<24) | instruction(uint8(c))<<24 }
func (i instruction) withD(d int) instruction {
	return i&(1<<32-1) | instruction(uint32(int32(d)))<<32
}

// jumps reports whether d is the distance of a jump.
func (i instruction) jumps() bool {
	switch op := i.op(); op {
	case opBool, opJump, opTest, opTestSet, opForPrep, opForLoop, opIterated:
		return true
	default:
		return op >= opEqual && op <= opMoreEqualK
	}
}

// sets reports whether the instruction changes a register. A test counts, too: after a test,
// Lua 5.1 does not know the origin of the value either.
func (i instruction) sets(register int) bool {
	a := int(i.a())
	switch i.op() {
	case opNil:
		return register >= a && register <= int(i.b())
	case opSelf:
		return register == a || register == a+1
	case opCall, opTailCall, opIterate:
		return register >= a
	case opSetUp, opSetGlobal, opSetField, opSetIndex, opJump, opClose, opReturn, opSetList, opIterated,
		opEqual, opLess, opLessEqual, opEqualK, opLessK, opLessEqualK, opMoreK, opMoreEqualK:
		return false
	case opVararg:
		return register >= a && (i.b() == 0 || register < a+int(i.b())-1)
	}
	return register == a
}

// proto is a compiled function. It never changes.
type proto struct {
	source     string
	text       string // of the whole program; the names of variables are parts of it
	line       int    // where the function begins, 0 for the program itself
	code       []instruction
	lines      []int32 // for each instruction
	constants  []Value
	hashes     []uint32 // of the constants that are strings
	functions  []*proto
	captures   []capture
	locals     []local
	parameters int
	registers  int
	isVararg   bool
	hasArg     bool // as in Lua 5.0: the extra arguments are in the table arg
	loaded     bool // by a script at run time: it counts as memory of the run
}

// capture is the location of a captured variable in the enclosing function.
type capture struct {
	name     string
	register bool // otherwise the enclosing function captured it, too
	index    uint8
}

// local is the name of a variable, for messages.
type local struct {
	name       string
	register   int
	start, end int // the instructions for which it exists
}

// Program is compiled source text. It never changes, and several machines may use it.
type Program struct{ main *proto }
