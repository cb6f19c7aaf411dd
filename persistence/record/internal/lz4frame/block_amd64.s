//go:build !purego

#include "go_asm.h"
#include "textflag.h"

// R8 the cursor       SI input      CX literal length    R10 to R13 lanes
// R9 start of dst     DI output     DX match length      R14 next stripe
// AX, R15 scratch     BX offset

#define ROUND(at, lane) \
	IMUL3L $(const_prime2-(1<<32)), at(R14), AX \
	ADDL   AX, lane                             \
	ROLL   $13, lane                            \
	IMUL3L $(const_prime1-(1<<32)), lane, lane

// func sequences(c *cursor)
TEXT ·sequences(SB), NOSPLIT, $24-8
	MOVQ c+0(FP), R8
	MOVQ cursor_dst(R8), R9
	MOVQ cursor_src(R8), SI
	MOVQ cursor_inEnd(R8), AX
	ADDQ SI, AX
	MOVQ AX, inEnd-8(SP)
	MOVQ cursor_outEnd(R8), AX
	ADDQ R9, AX
	MOVQ AX, outEnd-16(SP)
	MOVQ cursor_hashEnd(R8), AX
	ADDQ R9, AX
	MOVQ AX, hashEnd-24(SP)
	ADDQ cursor_in(R8), SI
	MOVQ cursor_out(R8), DI
	ADDQ R9, DI
	MOVQ cursor_hashed(R8), R14
	ADDQ R9, R14
	MOVL (cursor_lanes+0)(R8), R10
	MOVL (cursor_lanes+4)(R8), R11
	MOVL (cursor_lanes+8)(R8), R12
	MOVL (cursor_lanes+12)(R8), R13
	JMP  check

	PCALIGN $64

hash:
	ROUND(0, R10)
	ROUND(4, R11)
	ROUND(8, R12)
	ROUND(12, R13)
	ADDQ $const_stripe, R14

token:
	MOVBLZX (SI), DX
	MOVL    DX, CX
	SHRL    $4, CX
	CMPL    DX, $0xf0
	JAE     longLiterals
	MOVOU   1(SI), X0
	MOVOU   X0, (DI)

offset:
	MOVWLZX 1(SI)(CX*1), BX
	ADDQ    CX, DI
	MOVQ    DI, AX
	SUBQ    BX, AX
	CMPQ    AX, R9
	JLT     undo
	ANDL    $0xf, DX
	CMPL    DX, $0xf
	JEQ     longMatch
	ADDL    $4, DX
	CMPL    BX, DX
	JB      overlap
	MOVOU   (AX), X0
	MOVWLZX 16(AX), BX
	MOVOU   X0, (DI)
	MOVW    BX, 16(DI)

next:
	ADDQ $3, SI
	ADDQ CX, SI
	ADDQ DX, DI

check:
	CMPQ SI, inEnd-8(SP)
	JAE  done
	CMPQ DI, outEnd-16(SP)
	JAE  done
	CMPQ R14, hashEnd-24(SP)
	JAE  token
	JMP  hash

longLiterals:
	MOVBLZX 1(SI), AX
	CMPL    AX, $0xff
	JEQ     done
	INCQ    SI
	ADDL    AX, CX
	XORL    AX, AX

copyLiterals:
	MOVOU 1(SI)(AX*1), X0
	MOVOU 17(SI)(AX*1), X1
	MOVOU X0, (DI)(AX*1)
	MOVOU X1, 16(DI)(AX*1)
	ADDL  $32, AX
	CMPL  AX, CX
	JB    copyLiterals
	JMP   offset

longMatch:
	MOVBLZX 3(SI)(CX*1), DX
	CMPL    DX, $0xff
	JEQ     undo
	ADDL    $19, DX
	CMPL    BX, DX
	JB      undo
	INCQ    SI
	XORL    BX, BX

copyMatch:
	MOVOU (AX)(BX*1), X0
	MOVOU 16(AX)(BX*1), X1
	MOVOU X0, (DI)(BX*1)
	MOVOU X1, 16(DI)(BX*1)
	ADDL  $32, BX
	CMPL  BX, DX
	JB    copyMatch
	JMP   next

overlap:
	TESTL BX, BX
	JZ    undo
	XORL  BX, BX

copyOverlap:
	MOVBLZX (AX)(BX*1), R15
	MOVB    R15, (DI)(BX*1)
	INCL    BX
	CMPL    BX, DX
	JB      copyOverlap
	JMP     next

	// Back to the token, for Go to read again.
undo:
	SUBQ CX, DI
	CMPL CX, $0xf
	JB   done
	DECQ SI

done:
	SUBQ cursor_src(R8), SI
	MOVQ SI, cursor_in(R8)
	SUBQ R9, DI
	MOVQ DI, cursor_out(R8)
	SUBQ R9, R14
	MOVQ R14, cursor_hashed(R8)
	MOVL R10, (cursor_lanes+0)(R8)
	MOVL R11, (cursor_lanes+4)(R8)
	MOVL R12, (cursor_lanes+8)(R8)
	MOVL R13, (cursor_lanes+12)(R8)
	RET
