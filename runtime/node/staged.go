package node

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/runtime/admin"
)

// stagedWarnings names the agents that do not run, and have left files staged for S3.
func stagedWarnings(dir string, running []agent.Status) (reasons []admin.Reason) {
	staging := os.DirFS(filepath.Join(dir, "staging"))
	agents, _ := fs.ReadDir(staging, ".") // most nodes have none
	for _, a := range agents {
		if slices.ContainsFunc(running, func(s agent.Status) bool { return s.Name == a.Name() }) {
			continue
		}
		if files, _ := fs.Glob(os.DirFS(filepath.Join(dir, "staging", a.Name())), "*/*"); len(files) > 0 {
			sink, _, _ := strings.Cut(files[0], "/")
			reasons = append(reasons, admin.Reason{Part: "node", State: agent.Running,
				Reason: fmt.Sprintf("%d files staged for S3 wait until agent %s runs here again, with its sink %s", len(files), a.Name(), sink)})
		}
	}
	return reasons
}
