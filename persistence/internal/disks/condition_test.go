package disks

import (
	"testing"
	"time"
)

// ticksUntil counts the calls of step until it returns true, up to 1,000.
func ticksUntil(step func() bool) (ticks int) {
	for ticks = 1; !step() && ticks < 1000; ticks++ {
	}
	return ticks
}

func TestADiskIsSlowOnlyBesideFasterOnes(t *testing.T) {
	var c condition
	for _, phase := range []struct {
		own, others time.Duration
		ticks       int // until the state changes
	}{{time.Second, time.Second, 1000}, {300 * time.Millisecond, 0, 1000}, {time.Second, 0, slowTicks}, {0, 0, recoveryTicks}} {
		was := c.slow
		c.probed(phase.own)
		if got := ticksUntil(func() bool { c.stepSpeed([]time.Duration{phase.others}); return c.slow != was }); got != phase.ticks {
			t.Errorf("%+v: %d ticks", phase, got)
		}
	}
}

func TestAStallOfAllDisksFailsNone(t *testing.T) {
	c := condition{probing: true}
	if got := ticksUntil(func() bool { return c.stepProbe(true) }); got != 1000 {
		t.Errorf("failed after %d ticks", got)
	}
	if got := ticksUntil(func() bool { return c.stepProbe(false) }); got != 60 {
		t.Errorf("alone, it failed after %d ticks", got)
	}
}

func TestAFullDiskNeedsAMarginAndTimeToResume(t *testing.T) {
	var c condition
	c.stepSpace(-1)
	if c.stepSpace(resumeBytes - 1); !c.full {
		t.Error("it resumed without a margin")
	}
	c.refused()
	if got := ticksUntil(func() bool { c.stepSpace(resumeBytes); return !c.full }); got != refusedTicks {
		t.Errorf("it resumed after %d ticks", got)
	}
}

func TestAReadThatHangsFailsItsDiskUnlessTheMainDiskHangsToo(t *testing.T) {
	reads := map[*int]struct{}{new(int): {}}
	for i := range int(hungAfter/tick) - 1 {
		if stepReads(reads, false) || stepReads(reads, true) {
			t.Fatalf("the disk has failed after %d ticks", i+1)
		}
	}
	if !stepReads(reads, false) {
		t.Errorf("the disk works after %v", hungAfter)
	}
}
