package segment

import (
	"bytes"
	"errors"
	"fmt"
	"math/bits"
	"os"
	"slices"
	"sync"
	"syscall"
	"unsafe"
)

const (
	openDirect = syscall.O_DIRECT
	hugePage   = 2 << 20
)

// stages are the memory that the disk takes direct writes from: as many as were needed at one
// time, so stagesMax for a store at most. They lie in huge pages, where a write is one
// piece. From scattered pages a virtual disk took a third less, and less than from the page cache.
var stages struct {
	sync.Mutex
	free [][]byte
	maps [][]byte
	lent int
	idle int // calls of ReleaseIdleStages since one was taken
}

// takeStage returns stageBytes that begin with a block, or [errors.ErrUnsupported].
func takeStage() ([]byte, error) {
	// A larger page could be cached and written past at once; a shorter word holds no offset.
	if os.Getpagesize() != blockBytes || bits.UintSize < 64 {
		return nil, fmt.Errorf("%w: pages of %d bytes, words of %d bits", errors.ErrUnsupported, os.Getpagesize(), bits.UintSize)
	}
	stages.Lock()
	defer stages.Unlock()
	if len(stages.free) == 0 {
		page, err := mapHugePage()
		if err != nil {
			return nil, fmt.Errorf("%w: %w", errors.ErrUnsupported, err)
		}
		stages.maps = append(stages.maps, page)
		stages.free = slices.AppendSeq(stages.free, slices.Chunk(page, stageBytes))
	}
	last := len(stages.free) - 1
	stage := stages.free[last]
	stages.free = stages.free[:last]
	stages.lent, stages.idle = stages.lent+1, 0
	return stage, nil
}

func returnStage(stage []byte) {
	stages.Lock()
	defer stages.Unlock()
	stages.free = append(stages.free, stage)
	stages.lent--
}

// ReleaseIdleStages returns the buffers of direct writes to the system, if there was none
// since the last call. They get fresh pages when they are used again.
func ReleaseIdleStages() {
	stages.Lock()
	defer stages.Unlock()
	if stages.lent > 0 {
		return
	}
	if stages.idle++; stages.idle == 2 {
		for _, page := range stages.maps {
			_ = syscall.Madvise(page, syscall.MADV_DONTNEED)
		}
	}
}

// mapHugePage returns memory that the kernel makes a huge page of, if it has one. It is never unmapped.
func mapHugePage() ([]byte, error) {
	setting, err := os.ReadFile("/sys/kernel/mm/transparent_hugepage/enabled")
	if err != nil {
		return nil, err
	}
	if bytes.Contains(setting, []byte("[never]")) {
		return nil, errors.New("transparent huge pages are switched off")
	}
	// Twice the size holds one that is aligned; the rest is never touched.
	room, err := syscall.Mmap(-1, 0, 2*hugePage, syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_ANON|syscall.MAP_PRIVATE)
	if err != nil {
		return nil, err
	}
	page := room[-uintptr(unsafe.Pointer(&room[0]))%hugePage:][:hugePage]
	return page, syscall.Madvise(page, syscall.MADV_HUGEPAGE)
}
