package cluster

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// A history has this many runs with the right disks. Each is followed by starts with wrong ones.
const historyRuns = 3

// SLUICE_HISTORIES is the count of histories, or a duration; their seeds count up from SLUICE_SEED.
func TestDiskHistoriesLoseNothingAndNeverCallLessHealthy(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	wanted := cmp.Or(os.Getenv("SLUICE_HISTORIES"), strconv.Itoa(harness.Times(3, 10, 200)))
	count, _ := strconv.Atoi(wanted)
	duration, _ := time.ParseDuration(wanted)
	if count <= 0 && duration <= 0 {
		t.Fatalf("SLUICE_HISTORIES is %q; want a count, or a duration such as 10m", wanted)
	}
	outcomes, passed := map[string]int{}, 0
	for began := time.Now(); passed < count || time.Since(began) < duration; passed++ {
		seed := harness.Seed() + uint64(passed)
		if !t.Run(fmt.Sprint(seed), func(t *testing.T) { newDiskHistory(t, seed, outcomes).run() }) {
			t.Fatalf("repeat it with SLUICE_SEED=%d SLUICE_HISTORIES=1", seed)
		}
	}
	t.Logf("%d histories passed; their starts with wrong disks were %v", passed, outcomes)
}

// diskHistory is a lone node with a main disk, which is number 0, and two data disks.
type diskHistory struct {
	*loneNode
	rnd      *rand.Rand
	outcomes map[string]int

	right     [3]string   // the disks that have everything
	snapshots [][3]string // of earlier moments
	// settled says that the last run's disks have recorded all that it acknowledged. After a kill under
	// load, nothing tells a copy that lacks the last moments from a crash.
	settled bool
	swapped bool // the data disks were, at the last start with the right ones
}

func newDiskHistory(t *testing.T, seed uint64, outcomes map[string]int) *diskHistory {
	rnd := rand.New(rand.NewPCG(seed, 3))
	h := &diskHistory{loneNode: newLoneNode(t, rnd), rnd: rnd, outcomes: outcomes}
	for i := range h.right {
		h.right[i] = h.newDisk()
	}
	return h
}

func (h *diskHistory) run() {
	for i := range historyRuns {
		h.startRight()
		if i == 0 {
			h.createTopic()
		}
		h.work()
		for range 1 + h.rnd.IntN(3) {
			h.startWrong()
		}
	}
	h.startRight()
	h.node.Stop()
	if out, errs, code := harness.Call(h.t, "check", h.bay(0)); code != 0 {
		h.t.Fatalf("the check at the end exits with %d:\n%s%s", code, out, errs)
	}
}

func (h *diskHistory) chance(in int) bool { return h.rnd.IntN(in) == 0 }

func (h *diskHistory) startRight() {
	disks := h.right
	h.swapped = h.chance(4)
	if h.swapped {
		h.t.Log("the data disks are swapped")
		disks[1], disks[2] = disks[2], disks[1]
	}
	h.t.Log("start with the right disks")
	h.start(disks)
	h.node.MustBeReady()
	h.awaitHealthy()
	h.mustServeAll()
}

// work writes, takes a snapshot, writes again, and ends the run.
func (h *diskHistory) work() {
	h.change()
	harness.Halt(h.node)
	h.snapshot()
	harness.Must(h.t, h.node.Cmd.Process.Signal(syscall.SIGCONT))
	h.change()
	h.settled = true
	switch h.rnd.IntN(3) {
	case 0:
		h.t.Log("stop")
		h.node.Stop()
	case 1:
		h.t.Log("kill when idle")
		h.awaitProbes()
		h.node.Kill()
	default:
		h.t.Log("kill under load")
		h.killWhileWriting()
		h.settled = false
	}
}

func (h *diskHistory) change() {
	h.write(10 + h.rnd.IntN(60))
	if h.chance(3) {
		h.trim()
	}
	if disk := h.bay(1 + h.rnd.IntN(2)); h.chance(4) {
		h.do("disk", "drain", disk)
		h.do("disk", "drain", disk, "--undo")
	}
}

func (h *diskHistory) snapshot() {
	var copies [3]string
	for i, disk := range h.right {
		copies[i] = h.copyOf(disk)
	}
	h.snapshots = append(h.snapshots, copies)
}

type diskKind string

const (
	rightDisk    diskKind = "right"
	missingDisk  diskKind = "missing"
	readOnlyDisk diskKind = "read-only"
	copiedDisk   diskKind = "copied"
	olderDisk    diskKind = "older"
	partialDisk  diskKind = "partly copied"
)

func (h *diskHistory) draw(i int) (diskKind, string) {
	kinds := []diskKind{rightDisk, rightDisk, rightDisk, missingDisk, readOnlyDisk, copiedDisk}
	if h.settled {
		kinds = append(kinds, olderDisk, olderDisk, partialDisk, partialDisk)
	}
	if i == 0 { // or few starts would get as far as the data disks
		kinds = append(kinds, rightDisk, rightDisk, rightDisk, rightDisk)
	}
	switch kind := kinds[h.rnd.IntN(len(kinds))]; kind {
	case missingDisk:
		return kind, h.newDisk()
	case readOnlyDisk:
		if view, ok := h.readOnlyView(h.right[i]); ok {
			return kind, view
		}
	case copiedDisk:
		return kind, h.copyOf(h.right[i])
	case olderDisk:
		return kind, h.copyOf(h.snapshots[h.rnd.IntN(len(h.snapshots))][i])
	case partialDisk:
		return kind, h.truncateFiles(h.copyOf(h.right[i]))
	}
	return rightDisk, h.right[i]
}

func (h *diskHistory) startWrong() {
	var kinds [3]diskKind
	var disks [3]string
	for i := range disks {
		kinds[i], disks[i] = h.draw(i)
	}
	bays := disks
	if other := 1 + h.rnd.IntN(2); h.chance(15) {
		bays[0], bays[other] = bays[other], bays[0]
	}
	h.t.Logf("start with disks that are %q, in the order %q", kinds, bays)
	before := [3]map[string]string{1: h.contents(disks[1]), 2: h.contents(disks[2])}
	// Only these surely show how far the main disk has come.
	proves := func(kind diskKind) bool { return kind == rightDisk || kind == readOnlyDisk || kind == copiedDisk }
	anotherMain := kinds[0] == olderDisk || kinds[0] == missingDisk || bays != disks
	if h.start(bays); !h.node.IsReady() {
		h.outcomes["refused"]++
		h.checkRefusal(kinds, disks, before)
		return
	}
	if anotherMain {
		if bays == disks && slices.ContainsFunc(kinds[1:], proves) {
			h.t.Fatalf("the node has started without its main disk:\n%s", h.node.Messages())
		}
		h.outcomes["on none of the right disks"]++
		h.node.Kill()
		return
	}
	h.checkRun(kinds, disks)
	for i := 1; i < len(disks); i++ {
		if kinds[i] != rightDisk && h.contents(disks[i])["disk.id"] != before[i]["disk.id"] {
			h.t.Logf("the node has written to disk %d, which is the right one from now on", i)
			h.right[i] = disks[i]
		}
	}
	h.right[0] = disks[0]
}

func (h *diskHistory) checkRefusal(kinds [3]diskKind, disks [3]string, before [3]map[string]string) {
	h.t.Logf("refused: %s", harness.LastLines(h.node.Stderr, 3))
	if code := h.node.ExitCode(); code != 74 && code != 78 {
		h.t.Errorf("the exit code is %d, want 74 or 78", code)
	}
	for i := 1; i < len(disks); i++ {
		if after := h.contents(disks[i]); !maps.Equal(before[i], after) {
			h.t.Fatalf("the refused start has changed disk %d from\n%v to\n%v", i, before[i], after)
		}
	}
	for i, kind := range kinds {
		if kind == partialDisk && h.chance(2) {
			h.finishCopy(i, disks[i])
		}
	}
}

func (h *diskHistory) finishCopy(i int, disk string) {
	h.t.Logf("the copy of disk %d is finished", i)
	h.copyOver(h.right[i], disk)
	h.right[i] = disk
}

// checkRun takes a node that has started with a current main disk, and stops it.
func (h *diskHistory) checkRun(kinds [3]diskKind, disks [3]string) {
	report := h.awaitVerdict()
	offline := strings.Contains(report, "is offline")
	h.outcomes[map[bool]string{true: "healthy", false: "degraded"}[report == ""]]++
	if h.t.Logf("health says %q", report); !offline {
		h.mustServeAll()
	}
	if i := slices.Index(kinds[1:], readOnlyDisk) + 1; i > 0 && !offline && h.chance(2) {
		h.t.Logf("the read-only disk %d is drained", i)
		h.do("disk", "drain", h.bay(i))
		h.do("disk", "drain", h.bay(i), "--undo")
		h.mustServeAll()
	}
	onlyMissing := !slices.ContainsFunc(kinds[1:], func(kind diskKind) bool { return kind != rightDisk && kind != missingDisk })
	if offline && onlyMissing && h.chance(2) {
		h.mountLate(disks[0], kinds[1] == kinds[2])
		h.awaitHealthy()
		h.mustServeAll()
		h.write(10)
		offline = false
	}
	if h.chance(2) {
		h.node.Stop()
	} else {
		h.awaitProbes()
		h.node.Kill()
	}
	h.settled = h.settled || !offline && !slices.Contains(kinds[1:], readOnlyDisk)
}

// mountLate brings the right data disks. A node that has started without either expects each at the
// path of its last run, and must say so until it is there.
func (h *diskHistory) mountLate(main string, bothMissing bool) {
	h.t.Log("the missing disks are mounted late")
	h.mount([3]string{main, h.right[1], h.right[2]})
	if !bothMissing || !h.swapped {
		return
	}
	misplaced := false
	harness.Until(h.t, "the disks are back, or the node says why not", func() bool {
		out, errs, code := harness.Call(h.t, "cluster", "health", "--server", h.bay(0))
		misplaced = strings.Contains(out+errs, "another of the node's disks is mounted here")
		return code == 0 || misplaced
	})
	if misplaced {
		h.t.Log("each is mounted at the path of its last run")
		h.mount([3]string{main, h.right[2], h.right[1]})
	}
}

// awaitProbes waits until each data disk that works has been probed for over a second. By then the index
// has every write, and the disks have recorded that.
func (h *diskHistory) awaitProbes() {
	for _, dir := range h.writableDataDisks() {
		seen := map[time.Time]bool{}
		harness.Until(h.t, "a disk is probed", func() bool {
			info, err := os.Stat(filepath.Join(dir, "disk.lock"))
			harness.Must(h.t, err)
			seen[info.ModTime()] = true
			return len(seen) > 3
		})
	}
}
