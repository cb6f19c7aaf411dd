package channel

import "testing"

func TestAPutCountsAlsoWhereItIsUnknownHowFarThePartitionWasRead(t *testing.T) {
	var b backlog
	b.gain([]int32{0})
	for end := int64(8); end <= 10; end++ {
		b.note(0, span{unknown, end})
	}
	if got := b.events(); got != 3 {
		t.Errorf("after three puts it holds %d", got)
	}
	b.note(0, span{2, 10})
	if got := b.events(); got != 8 {
		t.Errorf("with the group's offset it holds %d, want 8", got)
	}
}
