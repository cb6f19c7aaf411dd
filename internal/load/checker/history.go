// Package checker accounts for acknowledged, lost, duplicated and reordered records. Tally and
// Order are the core of every checker: the demo, sluice test, the benchmarks, and those of this
// package. Judge compares the History of a Kafka topic's writers with what was read; Stream does
// so as records are read, for sluice verify.
//
// The rules are numbered as in the reliability document: C1 lost, C2 phantom,
// C3 duplicate, C4 order, C5 offsets, C6 monotone, C7 transactions.
package checker

import (
	"fmt"
)

// Outcome is what a writer knows of its transaction.
type Outcome uint8

// The outcomes. Unknown is a transaction whose end was asked for and never
// answered: all of it or nothing.
const (
	Unknown Outcome = iota
	Committed
	Aborted
)

func (o Outcome) String() string { return [...]string{"unknown", "committed", "aborted"}[o] }

// Sent is a record as its writer knows it.
type Sent struct {
	Txn       uint32
	Partition int32
	Offset    int64 // where it was acknowledged; -1: it was not; -2: it was, without an offset
}

// Txn is a transaction as its writer knows it: the records from First on.
type Txn struct {
	First   uint64
	Records int
	Outcome Outcome
	Moved   *Moved // nil: it commits no offset
}

// Moved is an offset that a transaction commits for a group of its writer's own, as
// if it had consumed records: it moves with the transaction, or not at all.
type Moved struct {
	Partition int32
	Offset    int64
	// Seen is what the group had when the transaction had ended, where Looked; -1:
	// nothing.
	Seen   int64
	Looked bool
}

// Writer is what one writer did: Sent is by the number of the record, Txns by
// that of the transaction.
type Writer struct {
	Sent []Sent
	Txns []Txn
}

// History is what all writers did, and what the readers of the time saw go
// wrong.
type History struct {
	Writers []*Writer
	// Live are violations that only show while it happens: a reader or a
	// watermark that went back.
	Live []Violation
}

// Violation is a promise that was not kept.
type Violation struct {
	Rule string // C1 to C7
	What string
}

func (v Violation) String() string { return v.Rule + " " + v.What }

// Entry is an offset of a partition as a reader saw it.
type Entry struct {
	Offset  int64
	Control bool // a marker
	Stamp   Stamp
	Sum     uint32 // of the bytes
	Bad     bool   // the bytes are no stamped record
}

// Partition is what was read of one partition in the end.
type Partition struct {
	Start, End, Stable int64   // as ListOffsets says: End is the high watermark
	All                []Entry // markers included
	Committed          []Entry // as read_committed
}

// Reads are the partitions by their index.
type Reads []Partition

// Report is what Judge found.
type Report struct {
	Transactions, Committed, Aborted, Unknown int
	Records, Visible                          int
	// Found counts the violations by rule; Examples holds the first of each.
	Found    map[string]int
	Examples []Violation
}

// ExamplesMax is how many violations of one rule are shown.
const ExamplesMax = 10

func (r *Report) add(rule, format string, args ...any) {
	if r.Found == nil {
		r.Found = map[string]int{}
	}
	r.Found[rule]++
	if r.Found[rule] <= ExamplesMax {
		r.Examples = append(r.Examples, Violation{rule, fmt.Sprintf(format, args...)})
	}
}

// OK says that every promise was kept.
func (r *Report) OK() bool { return len(r.Found) == 0 }

// String is the verdict, rule by rule, with the first violations of each.
func (r *Report) String() string {
	s := fmt.Sprintf("%d transactions: %d committed, %d aborted, %d unknown; %d records, %d visible\n",
		r.Transactions, r.Committed, r.Aborted, r.Unknown, r.Records, r.Visible)
	for _, rule := range [...]string{"C1 lost", "C2 phantom", "C3 duplicate", "C4 order", "C5 offsets", "C6 monotone", "C7 transactions"} {
		s += fmt.Sprintf("%-16s %d violations\n", rule, r.Found[rule[:2]])
		for _, v := range r.Examples {
			if v.Rule == rule[:2] {
				s += "    " + v.What + "\n"
			}
		}
	}
	return s
}
