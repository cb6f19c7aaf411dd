package badgerdb

import (
	"bytes"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence/internal/datadir"
	"github.com/sluicehq/sluice/persistence/internal/health"
)

// checkVariable tells a process that it is a child which only opens Badger.
const checkVariable = "SLUICE_STORE_CHECK"

// checkKeyVariable tells that child to read Badger's key from its standard input. In its
// environment the key would be visible in /proc.
const checkKeyVariable = "SLUICE_STORE_CHECK_KEY_BYTES"

// childBegun is what the child prints before it opens Badger.
const childBegun = "sluice: checking the store\n"

// childReady says that this executable can serve as that child.
var childReady atomic.Bool

// MaybeStoreCheck implements persistence.MaybeStoreCheck.
func MaybeStoreCheck() {
	dir := os.Getenv(checkVariable)
	if dir == "" {
		childReady.Store(true)
		return
	}
	var key []byte
	if n, _ := strconv.Atoi(os.Getenv(checkKeyVariable)); n > 0 {
		key = make([]byte, n)
		if _, err := io.ReadFull(os.Stdin, key); err != nil {
			os.Exit(1)
		}
	}
	task.Go(health.StopNode, func() { // the other end closes when the parent ends, however it ends
		io.Copy(io.Discard, os.Stdin)
		os.Exit(1)
	})
	_, _ = io.WriteString(os.Stdout, childBegun)
	db, err := openBadger(dir, key, badgerLog{log: slog.New(slog.NewTextHandler(os.Stderr, nil))})
	if err == nil {
		err = db.Close()
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	os.Exit(0)
}

// TryInChild opens Badger in a child process; the answer is what that died of.
func TryInChild(dd *datadir.Dir, dir string) error {
	if dd.SkipChild || !childReady.Load() {
		return nil
	}
	self, err := os.Executable()
	if err != nil {
		return fmt.Errorf("find this program: %w", err)
	}
	c := exec.Command(self)
	key, _ := badgerKey(dd, dir)
	c.Env = append(os.Environ(), checkVariable+"="+dir, checkKeyVariable+"="+strconv.Itoa(len(key)))
	// A child that outlives its parent would hold Badger's lock, and the next
	// start would take that for damage. So it ends with its parent, and holds
	// the store's lock until then.
	ends, parent, err := os.Pipe()
	if err != nil {
		return err
	}
	defer parent.Close()
	defer ends.Close()
	if _, err := parent.Write(key); err != nil {
		return err
	}
	c.Stdin = ends
	if dd.Lock != nil {
		c.ExtraFiles = []*os.File{dd.Lock}
	}
	var out, says bytes.Buffer
	c.Stdout, c.Stderr = &out, &says
	err = c.Run()
	if !strings.Contains(out.String(), childBegun) {
		// Not the store's fault: an embedder's initialisers may have ended the child.
		dd.Log.Warn("the child process ended before it checked the store; opening the store in this process", "err", err, "output", FirstLines(says.String()))
		return nil
	}
	if err != nil {
		return fmt.Errorf("%w: %s", err, FirstLines(says.String()))
	}
	return nil
}

// FirstLines keeps what tells the cause of a crash.
func FirstLines(s string) string {
	lines := strings.SplitN(strings.TrimSpace(s), "\n", 4)
	return strings.Join(lines[:min(3, len(lines))], " / ")
}
