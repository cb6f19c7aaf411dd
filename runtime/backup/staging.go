package backup

import (
	"bytes"
	"regexp"

	"github.com/sluicehq/sluice/persistence"
)

// stagingDir holds the files that sinks have committed but not uploaded yet.
const stagingDir = "staging"

var fileID = regexp.MustCompile(`"id":"([A-Z2-7]+)"`)

// stagedFiles are the names of the staging files that the snapshot has records of. One
// that was begun since would be an orphan after a restore.
type stagedFiles map[string]bool

func (s stagedFiles) note(page []persistence.KV) {
	for _, kv := range page {
		if bytes.HasPrefix(kv.Value, []byte(`{"store":"s3`)) {
			for _, m := range fileID.FindAllSubmatch(kv.Value, -1) { // a row file's also names its output
				s[string(m[1])] = true
			}
		}
	}
}

// staging copies the files. Each has at least its committed length, or is uploaded and gone.
func (c *copier) staging(dir string, files stagedFiles) error {
	return c.tree(dir, stagingDir, func(file string) bool { return files[file] })
}
