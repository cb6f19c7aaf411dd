package agentstore

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/internal/bounded"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/topologies"
)

// defaultPositionFile is in the home directory, and any agent may use it.
const defaultPositionFile = "/.flume/taildir_position.json"

// positionFileBytesMax keeps the search for a position file from reading the logs beside it.
const positionFileBytesMax = 256 << 10

// positionFileEvidence judges by the position file that the store's source of this name wrote.
// Where it decides, the stored positions would mislead: two agents may tail one file, and one
// agent may have turned to other files.
func (c *choice) positionFileEvidence(store string, state *persistence.AgentState, source topologies.Component) (_ evidence, decides bool) {
	hashes, err := os.ReadFile(filepath.Join(store, "agents", c.Agent.Name, source.Name, sourceFiles["taildir"]))
	if err != nil {
		return noEvidence, false
	}
	standard := filepath.Join(c.Home, defaultPositionFile)
	mine := standard
	if source.Settings.Has("positionFile") {
		mine = absolute(source.Settings.Path("positionFile"))
	}
	beside, _ := filepath.Glob(filepath.Join(filepath.Dir(store), "*"))
	// A kill can leave the position file under its temporary name, which says nothing of its owner.
	beside = slices.DeleteFunc(beside, func(path string) bool { return strings.HasSuffix(path, ".tmp") })
	theirs := firstWithHash(append([]string{mine, standard}, beside...), hashes)
	switch {
	case theirs == "":
		return noEvidence, false
	case source.Kind.Name != "taildir":
		// If the store was opened and took events after the file was last written, its source had changed its kind by then.
		written := modified(theirs)
		return noEvidence, written.Before(modified(filepath.Join(store, "lock"))) && written.UnixMilli() < state.LastEventMillis
	case theirs == mine:
		return confirms, !strings.HasSuffix(mine, defaultPositionFile)
	}
	return contradicts, isGone(mine) && anyRun(theirs) != anyRun(mine)
}

func firstWithHash(paths []string, hashes []byte) string {
	for _, path := range paths {
		text, _ := bounded.ReadRegular(path, positionFileBytesMax)
		// Any source may have written the empty list.
		if len(text) > len("[]") && bytes.Contains(hashes, fmt.Appendf(nil, "%x", sha256.Sum256(text))) {
			return path
		}
	}
	return ""
}
