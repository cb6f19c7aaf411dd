package connectors

import (
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/peers"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// catalogueFreeze stops a peer's server with SIGSTOP: its sockets stay open, and it answers nothing.
func catalogueFreeze(t *testing.T, p *peers.Peer, server string) (thaw func()) {
	t.Helper()
	pid := p.PID(t, server)
	harness.Must(t, syscall.Kill(pid, syscall.SIGSTOP))
	thaw = sync.OnceFunc(func() { harness.Must(t, syscall.Kill(pid, syscall.SIGCONT)) })
	t.Cleanup(thaw)
	return thaw
}

// The requests that time out are still in the store's sockets, and it carries them out when it thaws.
// Then the power is cut under staged files, which are the only copy that sluice has of their events.
func TestCatalogueS3FreezesAndTheStagingVolumeLosesPower(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	v := harness.NewVolume(t)
	a, rnd := newS3Agent(t, 100), harness.Choices(t, 2760)
	harness.Must(t, os.Symlink(v.Dir, filepath.Join(a.dir, "volume")))
	conf, err := os.ReadFile(filepath.Join(a.dir, "a.conf"))
	harness.Must(t, err)
	harness.WriteFile(t, filepath.Join(a.dir, "a.conf"), string(conf)+"a.sinks.k.hdfs.callTimeout = 1000\n")
	const data = "volume/data"
	uploadedOrOpen := func() bool {
		size := harness.BytesIn(filepath.Join(a.dir, data, "staging"))
		for _, s := range a.store.List(t, a.prefix) {
			size += s
		}
		return size >= harness.BytesIn(filepath.Join(a.dir, "in.log"))
	}

	a.add(250)
	n := a.start(data)
	n.UntilReason("holds 50 events that are staged")
	thaw := catalogueFreeze(t, a.store.Peer, "s3")
	a.add(300)
	n.UntilReason("503", "sink/k")
	thaw()
	n.UntilReady()

	for range 4 {
		for range 1 + rnd.IntN(20) {
			a.add(1 + rnd.IntN(60))
			time.Sleep(20 * time.Millisecond)
		}
		harness.Halt(n)
		v.Pull()
		n.Kill()
		v.PlugIn()
		n = a.start(data)
	}
	harness.Until(t, "every line is uploaded or staged", func() bool { return uploadedOrOpen() && harness.SumOfMetric(n, "sluice_channel_events{") == 0 })
	n.Stop()
	a.expectEachLineOnce(data)
}

// Without a standby the sink has to wait for the NameNode, which comes back in safe mode.
func TestCatalogueHDFSDataNodeFreezesAndTheOnlyNameNodeRestarts(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	h := peers.StartHDFS(t)
	var thaw func()
	testStore(t, storeInHDFS(h, h.URL), 2, map[int]func(){
		0: func() {
			thaw = catalogueFreeze(t, h.Peer, "dn2")
			time.Sleep(time.Second) // a commit that was under way proves nothing
		},
		1: func() {
			thaw()
			h.Kill(t, "nn")
			h.RestartNameNode(t, "nn")
		},
	})
}

// HBase carries out the calls that timed out when it thaws, and the sink has repeated them.
func TestCatalogueHBaseFreezesAndThaws(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	h := startHBase(t, peers.Start(t, "hbase"))
	a := newHBaseAgent(t, newTableName(), "type = hbase2", "timeout = 2000", h.quorum())
	h.do(t, "create", a.table, "f", "default8")
	a.log(t, 1000)
	a.start(t)
	a.awaitRows(t, h, "pCol")
	thaw := catalogueFreeze(t, h.Peer, "hbase")
	a.log(t, 1000)
	a.awaitHealth(t, "no response within 2s")
	thaw()
	a.awaitRows(t, h, "pCol")
	a.Stop()
}
