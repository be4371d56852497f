#include "textflag.h"

// DIFFERENCE puts eight elements of the vector at SI, minus those of the centre at DI with the scale Y15, into Y8.
#define DIFFERENCE(part) \
	VPMOVSXWD (part*16)(DI), Y9; \
	VCVTDQ2PS Y9, Y9;            \
	VMULPS    Y15, Y9, Y9;       \
	VMOVUPS   (part*32)(SI), Y8; \
	VSUBPS    Y9, Y8, Y8

#define ADD_SQUARES(part, sums) \
	DIFFERENCE(part);  \
	VMULPS Y8, Y8, Y8; \
	VADDPS Y8, sums, sums

// func distanceAVX2(v *float32, integers *byte, n int, scale float32) float32
TEXT ·distanceAVX2(SB), NOSPLIT, $0-36
	MOVQ         v+0(FP), SI
	MOVQ         integers+8(FP), DI
	MOVQ         n+16(FP), CX
	VBROADCASTSS scale+24(FP), Y15
	VXORPS       Y0, Y0, Y0
	VXORPS       Y1, Y1, Y1
	VXORPS       Y2, Y2, Y2
	VXORPS       Y3, Y3, Y3

round:
	ADD_SQUARES(0, Y0)
	ADD_SQUARES(1, Y1)
	ADD_SQUARES(2, Y2)
	ADD_SQUARES(3, Y3)
	ADDQ $128, SI
	ADDQ $64, DI
	SUBQ $32, CX
	JNZ  round

	// Add the upper half of the sums to the lower one, until one is left.
	VADDPS       Y2, Y0, Y0
	VADDPS       Y3, Y1, Y1
	VADDPS       Y1, Y0, Y0
	VEXTRACTF128 $1, Y0, X1
	VADDPS       X1, X0, X0
	VPSRLDQ      $8, X0, X1
	VADDPS       X1, X0, X0
	VPSRLDQ      $4, X0, X1
	VADDSS       X1, X0, X0
	VZEROUPPER
	MOVSS        X0, ret+32(FP)
	RET

// func differenceAVX2(dst *int8, v *float32, integers *byte, n int, scale, factor float32)
TEXT ·differenceAVX2(SB), NOSPLIT, $0-40
	MOVQ         dst+0(FP), DX
	MOVQ         v+8(FP), SI
	MOVQ         integers+16(FP), DI
	MOVQ         n+24(FP), CX
	VBROADCASTSS scale+32(FP), Y15
	VBROADCASTSS factor+36(FP), Y14

round:
	// Round 16 differences, and narrow them with saturation. The first packing mixes their quarters.
	DIFFERENCE(0)
	VMULPS       Y14, Y8, Y0
	VCVTPS2DQ    Y0, Y0
	DIFFERENCE(1)
	VMULPS       Y14, Y8, Y1
	VCVTPS2DQ    Y1, Y1
	VPACKSSDW    Y1, Y0, Y0
	VPERMQ       $0xd8, Y0, Y0
	VEXTRACTI128 $1, Y0, X1
	VPACKSSWB    X1, X0, X0
	VMOVDQU      X0, (DX)
	ADDQ         $64, SI
	ADDQ         $32, DI
	ADDQ         $16, DX
	SUBQ         $16, CX
	JNZ          round
	VZEROUPPER
	RET

// ADD_BIT adds those of 32 elements of the query to the 16 sums in Y5 whose lowest bit in Y1 is set, and shifts Y1.
#define ADD_BIT(bit) \
	VPAND      Y1, Y3, Y2;           \
	VPMADDUBSW (bit*32)(DI), Y2, Y2; \
	VPADDW     Y2, Y5, Y5;           \
	VPSRLW     $1, Y1, Y1

// func signSumsAVX2(sums *int32, signs *byte, starts *int32, count int, query *int8, n int)
TEXT ·signSumsAVX2(SB), NOSPLIT, $0-48
	MOVQ     sums+0(FP), DX
	MOVQ     starts+16(FP), BX
	MOVQ     count+24(FP), R8
	VPCMPEQB Y4, Y4, Y4
	VPABSB   Y4, Y3     // 1 in each byte
	VPABSW   Y4, Y4     // 1 in each 16 bits

posting:
	MOVL  (BX), SI
	ADDQ  signs+8(FP), SI
	MOVQ  query+32(FP), DI
	MOVQ  n+40(FP), CX
	VPXOR Y0, Y0, Y0

group:
	VMOVDQU  (SI), Y1
	VPXOR    Y5, Y5, Y5
	ADD_BIT(0)
	ADD_BIT(1)
	ADD_BIT(2)
	ADD_BIT(3)
	ADD_BIT(4)
	ADD_BIT(5)
	ADD_BIT(6)
	ADD_BIT(7)
	VPMADDWD Y4, Y5, Y5
	VPADDD   Y5, Y0, Y0
	ADDQ     $32, SI
	ADDQ     $256, DI
	SUBQ     $256, CX
	JNZ      group

	VEXTRACTI128 $1, Y0, X1
	VPADDD       X1, X0, X0
	VPSRLDQ      $8, X0, X1
	VPADDD       X1, X0, X0
	VPSRLDQ      $4, X0, X1
	VPADDD       X1, X0, X0
	VMOVD        X0, (DX)
	ADDQ         $4, DX
	ADDQ         $4, BX
	DECQ         R8
	JNZ          posting
	VZEROUPPER
	RET
