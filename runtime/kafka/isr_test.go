package kafka

import (
	"slices"
	"testing"
)

func TestFollowersAreNotInTheISRBeforeTheirLeaderSaysSo(t *testing.T) {
	replicas := []int32{2, 0, 1}
	for leader, want := range map[int32][]int32{0: {0}, 1: {1}, -1: replicas} {
		if got := presumedISR(leader, replicas); !slices.Equal(got, want) {
			t.Errorf("leader %d: the ISR is %v, want %v", leader, got, want)
		}
	}
}
