package harness

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

// recording says whether missing archives are written, for which their releases are built.
func recording() bool { return os.Getenv("SLUICE_RECORD") == "1" }

// timeless keeps records and offsets however old an archive has become.
var timeless = []string{"--broker-configs", "log.retention.ms=-1 offsets.retention.minutes=52560000"}

const (
	// expectedFile is in each archive, and says what the data must contain.
	expectedFile = "expected.json"
	// claimPort is bound by the test that uses an archive. The ports after it are those of its nodes.
	// All lie below those of FreeAddr.
	claimPort = 19_100
)

// ReleaseData is a directory that a release writes and this build then opens.
//
// Stored data names paths and addresses, some only by their hashes. So each archive has one
// directory and one loopback address, the same on every machine, and one test at a time has them.
type ReleaseData struct {
	Dir string

	t        *testing.T
	from     Release
	archive  string
	host     string
	lastPort int
	clusters []*Cluster
}

// Data returns the empty directory of the release's archive of that name.
func (r Release) Data(t *testing.T, name string) *ReleaseData {
	t.Helper()
	if r.Live {
		return &ReleaseData{Dir: WorkDir(t), t: t, from: r}
	}
	if os.Getenv(KeyFileVariable) != "" {
		t.Skip("skipped: the stored data of releases has its own keys, or none")
	}
	sum := sha256.Sum256([]byte(r.name + "/" + name))
	d := &ReleaseData{
		Dir: fmt.Sprintf("/tmp/e2e-release-%x", sum[:3]), t: t, from: r,
		archive:  filepath.Join(Root, "e2e", "testdata", "releases", r.name, name+".tar.zst"),
		host:     net.IPv4(127, sum[0]|1, sum[1], sum[2]).String(),
		lastPort: claimPort,
	}
	d.claim()
	d.empty()
	t.Cleanup(func() {
		if t.Failed() && os.Getenv("SLUICE_KEEP") != "" {
			t.Logf("kept until the next test of this archive: %s", d.Dir)
			return
		}
		_ = os.RemoveAll(d.Dir)
	})
	return d
}

// claim waits until no other test, in any process, uses the archive.
func (d *ReleaseData) claim() {
	UntilStill(d.t, "the archive is free", func() (done, moved bool) {
		conn, err := net.ListenPacket("udp", fmt.Sprintf("%s:%d", d.host, claimPort))
		if errors.Is(err, syscall.EADDRINUSE) {
			return false, true
		}
		if errors.Is(err, syscall.EADDRNOTAVAIL) {
			d.t.Skipf("skipped: the stored data needs the loopback address %s, which Linux has", d.host)
		}
		Must(d.t, err)
		d.t.Cleanup(func() { _ = conn.Close() })
		return true, false
	})
}

func (d *ReleaseData) empty() {
	Must(d.t, os.RemoveAll(d.Dir))
	Must(d.t, os.Mkdir(d.Dir, 0o700))
}

// Path is that of a file in the directory.
func (d *ReleaseData) Path(name string) string { return filepath.Join(d.Dir, name) }

// Addr is a free address. The nth call has the same answer as when the archive was written.
func (d *ReleaseData) Addr() string {
	if d.from.Live {
		return FreeAddr(d.t)
	}
	d.lastPort++
	return fmt.Sprintf("%s:%d", d.host, d.lastPort)
}

// Standalone is the package's Standalone, with its files in that folder of the directory.
func (d *ReleaseData) Standalone(folder string) *Member {
	m := Standalone(d.t)
	d.adopt(m.C, folder)
	return m
}

// Cluster is PrepareCluster, with its files in the directory.
func (d *ReleaseData) Cluster(s ClusterSettings) *Cluster {
	c := PrepareCluster(d.t, s)
	d.adopt(c, "")
	return c
}

func (d *ReleaseData) adopt(c *Cluster, folder string) {
	c.Dir = d.Path(folder)
	Must(d.t, os.MkdirAll(c.Dir, 0o700))
	for _, m := range c.Others() {
		m.Data, m.Kafka, m.HTTP = filepath.Join(c.Dir, m.Name()), d.Addr(), d.Addr()
		if m.Listen != "" {
			m.Listen = d.Addr()
		}
	}
	d.clusters = append(d.clusters, c)
}

// Written fills the directory with what write has the release write, and expected with what write
// puts there. expected is nil, or a pointer to a value that survives JSON.
//
// write runs only for a live release, and to record an archive. The nodes of Standalone and Cluster
// are then the release's. It must end every process that it starts.
func (d *ReleaseData) Written(expected any, write func(released []string)) {
	d.t.Helper()
	if d.from.Live {
		d.runRelease(write)
		return
	}
	if _, err := os.Stat(d.archive); err != nil {
		if !recording() {
			d.t.Fatalf("%v; run this test with SLUICE_RECORD=1 to write it", err)
		}
		d.runRelease(write)
		d.record(expected)
	}
	d.empty()
	Must(d.t, unpack(d.archive, d.Dir))
	d.declareMoved()
	if expected != nil {
		text, err := os.ReadFile(d.Path(expectedFile))
		Must(d.t, err)
		Must(d.t, json.Unmarshal(text, expected))
	}
	for _, c := range d.clusters {
		c.Args = append(d.Flags(), c.Args...)
	}
}

// Flags are those that this build needs to serve the data. The nodes of Standalone and Cluster have them.
func (d *ReleaseData) Flags() []string { return append([]string{}, timeless...) }

func (d *ReleaseData) runRelease(write func(released []string)) {
	released := d.from.Wrap(d.t)
	use := func(wrap []string) {
		for _, c := range d.clusters {
			for _, m := range c.Others() {
				m.Wrap = wrap
				if !d.from.Live { // this build's commands work only with the last release
					m.commandWrap = wrap
				}
			}
		}
	}
	use(released)
	write(released)
	use(nil)
}

func (d *ReleaseData) record(expected any) {
	if d.t.Failed() {
		d.t.FailNow()
	}
	if expected != nil {
		text, err := json.MarshalIndent(expected, "", " ")
		Must(d.t, err)
		WriteFile(d.t, d.Path(expectedFile), string(text))
	}
	Must(d.t, pack(d.Dir, d.archive))
}

// declareMoved does what the manual asks after a move to another volume. A node would otherwise take
// its unpacked directory for an outdated copy, and recover in place of upgrading.
func (d *ReleaseData) declareMoved() {
	Must(d.t, filepath.WalkDir(d.Dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.Name() != "node" || !entry.Type().IsRegular() {
			return err
		}
		owner, err := os.ReadFile(path)
		if bytes.Contains(owner, []byte(`"file":`)) {
			ExpectExit(d.t, 0, "", "disk", "moved", filepath.Dir(path), "--after-crash")
		}
		return err
	}))
}
