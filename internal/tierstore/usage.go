package tierstore

// UsageTag is a tagged field of a partition in ListOffsets, far from the numbers that Kafka assigns.
// A request that has it gets the partition's Usage in it, as JSON.
const UsageTag = 0x534c

// Usage is where the records of a tiered partition are, as its leader sees it.
type Usage struct {
	LocalStart     int64 `json:"localStart"`
	TieredEnd      int64 `json:"tieredEnd"`
	LocalBytes     int64 `json:"localBytes"`
	TieredBytes    int64 `json:"tieredBytes"`
	UploadLagBytes int64 `json:"uploadLagBytes"`
}
