#include "textflag.h"

// func dotAVX2(code *byte, query *int16, n int) int64
TEXT ·dotAVX2(SB), NOSPLIT, $0-32
	MOVQ  code+0(FP), SI
	MOVQ  query+8(FP), DI
	MOVQ  n+16(FP), CX
	VPXOR Y0, Y0, Y0

round:
	// Widen 32 bytes to 16 bits, multiply them, and add the products to the eight sums in Y0.
	VPMOVSXBW (SI), Y1
	VPMOVSXBW 16(SI), Y2
	VPMADDWD  (DI), Y1, Y1
	VPMADDWD  32(DI), Y2, Y2
	VPADDD    Y1, Y2, Y1
	VPADDD    Y1, Y0, Y0
	ADDQ      $32, SI
	ADDQ      $64, DI
	SUBQ      $32, CX
	JNZ       round

	// Widen the eight sums to 64 bits, and add them up.
	VEXTRACTI128 $1, Y0, X1
	VPMOVSXDQ    X0, Y0
	VPMOVSXDQ    X1, Y1
	VPADDQ       Y1, Y0, Y0
	VEXTRACTI128 $1, Y0, X1
	VPADDQ       X1, X0, X0
	VPSRLDQ      $8, X0, X1
	VPADDQ       X1, X0, X0
	VMOVQ        X0, AX
	VZEROUPPER
	MOVQ         AX, ret+24(FP)
	RET
