package datafile

import (
	"fmt"
	"math/rand/v2"
	"path"
	"strconv"
	"strings"
	"time"
)

// Namer names the files of one writer in one table. A name says who made the file and when,
// so that a writer can find its own orphans in a listing.
type Namer struct {
	Location string // the table's, without a slash at its end
	Prefix   string
}

// Data returns a new location for a data or delete file.
func (n Namer) Data(suffix string) string { return n.Location + "/data/" + n.name(suffix) }

// Metadata returns a new location for a manifest or a manifest list.
func (n Namer) Metadata(suffix string) string { return n.Location + "/metadata/" + n.name(suffix) }

func (n Namer) name(suffix string) string {
	return fmt.Sprintf("%s%d-%016x%s", n.Prefix, time.Now().UnixMilli(), rand.Uint64(), suffix)
}

// Time says whether a name or location is this writer's, and when it was made.
func (n Namer) Time(name string) (created time.Time, own bool) {
	rest, prefixed := strings.CutPrefix(path.Base(name), n.Prefix)
	digits, _, separated := strings.Cut(rest, "-")
	ms, err := strconv.ParseUint(digits, 10, 63)
	if n.Prefix == "" || !prefixed || !separated || err != nil {
		return time.Time{}, false
	}
	return time.UnixMilli(int64(ms)), true
}
