package controller

import (
	"encoding/json"
	"math"
	"strconv"
)

// BalanceKind is the kind of the objects that hold the state of sluice cluster balance.
const BalanceKind ObjectKind = "balance"

// BalanceThrottleName names the object that holds a BalanceThrottle.
const BalanceThrottleName = "throttle"

// BalanceThrottle replaces reassignment.throttled.rate for the moves that a balance has in progress.
type BalanceThrottle struct {
	BytesPerSecond int64               `json:"bytesPerSecond"` // 0: no limit
	Partitions     map[TopicID][]int32 `json:"partitions"`
}

// BalanceThrottle has no partitions unless a balance with a rate of its own is running.
func (i *Image) BalanceThrottle() (throttle BalanceThrottle) {
	object, ok := i.Object(BalanceKind, BalanceThrottleName)
	if !ok || json.Unmarshal(object.Value, &throttle) != nil {
		return BalanceThrottle{}
	}
	return throttle
}

// ReassignmentThrottle is the cluster's reassignment.throttled.rate; 0: none.
func (i *Image) ReassignmentThrottle() int64 {
	rate, err := strconv.ParseInt(i.Configs(Resource{Kind: BrokerResource})["reassignment.throttled.rate"], 10, 64)
	if err != nil || rate == math.MaxInt64 {
		return 0
	}
	return rate
}
