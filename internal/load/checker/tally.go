package checker

// Tally counts the arrivals of records that are numbered from 0. At is what a checker keeps
// of a first arrival: an offset, a time, or just true. The zero Tally is ready.
type Tally[At comparable] struct {
	// First is by record. It grows to the highest number that has arrived.
	First []At
	none  At            // in First: not arrived
	more  map[int]int32 // copies that First does not stand for
}

// NewTally has so many records, whose First is none until they arrive.
func NewTally[At comparable](records int, none At) *Tally[At] {
	t := &Tally[At]{First: make([]At, records), none: none}
	for n := range t.First {
		t.First[n] = none
	}
	return t
}

// Add counts a copy of record n, and returns how many there are now. A copy at none, such as
// a dead letter, counts without being a first arrival.
func (t *Tally[At]) Add(n int, at At) (copies int32) {
	for len(t.First) <= n {
		t.First = append(t.First, t.none)
	}
	if t.First[n] == t.none && at != t.none {
		t.First[n] = at
	} else if t.more == nil {
		t.more = map[int]int32{n: 1}
	} else {
		t.more[n]++
	}
	return t.Copies(n)
}

// Copies is how often record n has arrived.
func (t *Tally[At]) Copies(n int) int32 {
	if n < len(t.First) && t.First[n] != t.none {
		return t.more[n] + 1
	}
	return t.more[n]
}

// Duplicates is the number of copies beyond the first of each record.
func (t *Tally[At]) Duplicates() (sum int) {
	for n := range t.more {
		sum += int(t.Copies(n)) - 1
	}
	return sum
}

// Lost lists those of the first records that were acknowledged and have not arrived. With a nil
// function all count as acknowledged.
func (t *Tally[At]) Lost(records int, acknowledged func(n int) bool) (lost []int) {
	for n := range records {
		if t.Copies(n) == 0 && (acknowledged == nil || acknowledged(n)) {
			lost = append(lost, n)
		}
	}
	return lost
}

// Order finds reordered records. K names a sequence whose order is promised, such as a writer's
// records in a partition.
type Order[K comparable] map[K]int

// Add reports whether record n comes after a later one of its sequence, and the latest before it.
func (o Order[K]) Add(sequence K, n int) (latest int, late bool) {
	latest = o[sequence]
	o[sequence] = max(latest, n)
	return latest, n < latest
}
