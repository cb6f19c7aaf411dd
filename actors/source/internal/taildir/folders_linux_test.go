package taildir

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"syscall"
	"testing"

	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

func TestTaildirEntersDirectoriesThatItCannotList(t *testing.T) {
	dir := t.TempDir()
	logs := filepath.Join(dir, "home", "logs")
	if err := errors.Join(os.MkdirAll(logs, 0o755), os.WriteFile(logs+"/app.log", nil, 0o644),
		os.Chmod(filepath.Dir(dir), 0o755), os.Chmod(dir, 0o755), os.Chmod(logs, 0o311), os.Chmod(dir+"/home", 0o311)); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = os.Chmod(dir+"/home", 0o755), os.Chmod(logs, 0o755) })
	if os.Getuid() == 0 { // root may list everything; this thread ends with the test
		runtime.LockOSThread()
		_, _, _ = syscall.RawSyscall(syscall.SYS_SETFSUID, 65534, 0, 0)
		defer func() { _, _, _ = syscall.RawSyscall(syscall.SYS_SETFSUID, 0, 0, 0) }()
	}
	if _, err := os.ReadDir(dir); err != nil {
		t.Skipf("needs a temporary directory that others can enter: %v", err)
	}
	for pattern, want := range map[string]int{"*/logs/app.log": 1, `home/logs/app\.log`: 1, "*/logs/app.*": 0, "*/*/app.log": 0} {
		settings := topologies.SettingsOf(kinds.Source, "taildir", map[string]string{"filegroups.g": dir + "/" + pattern})
		g, err := newTailGroup(settings, "g", api.Env{Log: slog.New(slog.DiscardHandler), Counters: new(api.Counters)})
		if err != nil {
			t.Fatal(err)
		}
		if files, err := g.list(nil, false); err != nil || len(files) != want || (g.problems.Problem() == nil) != (want == 1) {
			t.Errorf("%s: got %d files, %v and the problem %v", pattern, len(files), err, g.problems.Problem())
		}
	}
}
