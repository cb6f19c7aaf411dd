package maintain

import (
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/apache/iceberg-go"
)

// sizedFile has a row for each byte.
type sizedFile struct {
	iceberg.DataFile
	location string
	size     int64
}

func (f sizedFile) FilePath() string     { return f.location }
func (f sizedFile) FileSizeBytes() int64 { return f.size }
func (f sizedFile) Count() int64         { return f.size }

func partitionOfSizes(sizes ...int64) *partition {
	p := &partition{changed: time.Unix(0, 0)}
	for i, size := range sizes {
		p.data = append(p.data, dataFile{DataFile: sizedFile{location: strconv.Itoa(i), size: size}})
	}
	return p
}

func (p *partition) deleting(rows int64, files ...int) *partition {
	d := deleteFile{DataFile: sizedFile{size: rows}}
	for _, i := range files {
		p.data[i].deleted += rows
		d.dataFiles = append(d.dataFiles, p.data[i].FilePath())
	}
	p.deletes = append(p.deletes, d)
	return p
}

func TestTheChoiceOfARewrite(t *testing.T) {
	const mib = 1 << 20
	times := func(n int, size int64) []int64 { return slices.Repeat([]int64{size}, n) }
	withDeletes := func(n int, rows int64) *partition {
		p := partitionOfSizes(1000 * mib)
		for range n {
			p.deleting(rows, 0)
		}
		return p
	}
	frozen := partitionOfSizes(times(10, 1)...)
	frozen.frozen = true
	for name, c := range map[string]struct {
		partition         *partition
		idle              time.Duration
		data, merge, drop int
	}{
		"nine small files":              {partition: partitionOfSizes(times(9, 100)...)},
		"ten, beside another tier":      {partition: partitionOfSizes(append(times(10, 2*mib), 100, 20*mib)...), data: 10},
		"a backlog":                     {partition: partitionOfSizes(times(500, 100)...), data: maxRewriteFiles},
		"enough for the target":         {partition: partitionOfSizes(times(4, 40*mib)...), data: 3},
		"large files":                   {partition: partitionOfSizes(times(20, 64*mib)...), idle: time.Hour},
		"a settled partition":           {partition: partitionOfSizes(100, 5000, mib, 3*mib), idle: time.Hour, data: 4},
		"too little for a larger file":  {partition: partitionOfSizes(100, 50*mib), idle: time.Hour},
		"a single file":                 {partition: partitionOfSizes(100), idle: time.Hour},
		"less than a third deleted":     {partition: partitionOfSizes(300).deleting(99, 0)},
		"a third deleted":               {partition: partitionOfSizes(300).deleting(100, 0), data: 1, drop: 1},
		"deletes for another file too":  {partition: partitionOfSizes(300, 900).deleting(100, 0, 1), data: 1},
		"a huge file, partly deleted":   {partition: partitionOfSizes(900*mib).deleting(400*mib, 0)},
		"a huge file, wholly deleted":   {partition: partitionOfSizes(900*mib).deleting(900*mib, 0), data: 1, drop: 1},
		"deletes without data files":    {partition: partitionOfSizes(100).deleting(5), drop: 1},
		"nine delete files":             {partition: withDeletes(9, 1)},
		"ten delete files":              {partition: withDeletes(10, 1), merge: 10},
		"delete files that are large":   {partition: withDeletes(10, maxMergedDeletes/2)},
		"deletes that cannot be undone": {partition: frozen, idle: time.Hour},
	} {
		var w rewrite
		if chosen := chooseRewrite(c.partition, maxTargetBytes, time.Unix(0, 0).Add(c.idle)); chosen != nil {
			w = *chosen
		}
		if len(w.data) != c.data || len(w.merge) != c.merge || len(w.drop) != c.drop {
			t.Errorf("%s: rewrite %d, merge %d and drop %d files; want %d, %d and %d", name, len(w.data), len(w.merge), len(w.drop), c.data, c.merge, c.drop)
		}
	}
}

func TestARowIsRewrittenOnlyAFewTimes(t *testing.T) {
	const commits, commitBytes = 3000, 200 << 10
	for idle, limit := range map[time.Duration]int64{0: 3, time.Hour: 16} {
		p, now := partitionOfSizes(), time.Unix(0, 0).Add(idle)
		var rewritten int64
		most, names := 0, 0
		add := func(size int64) {
			names++
			p.data = append(p.data, dataFile{DataFile: sizedFile{location: strconv.Itoa(names), size: size}})
		}
		for range commits {
			add(commitBytes)
			for w := chooseRewrite(p, maxTargetBytes, now); w != nil; w = chooseRewrite(p, maxTargetBytes, now) {
				var size int64
				for _, f := range w.data {
					size += f.FileSizeBytes()
				}
				p.data = slices.DeleteFunc(p.data, func(f dataFile) bool { return w.replaces(f.FilePath()) })
				add(size)
				rewritten += size
			}
			most = max(most, len(p.data))
		}
		if rewritten > limit*commits*commitBytes || most > 30 {
			t.Errorf("idle for %v after each commit: a row is rewritten %d times, with up to %d files", idle, rewritten/commits/commitBytes, most)
		}
	}
}
