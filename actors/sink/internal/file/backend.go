package file

import (
	"context"
	"errors"
	"log/slog"
	"net/url"
	"strings"
	"time"

	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/internal/client/hadoopconf"
	"github.com/sluicehq/sluice/persistence/encryption"
)

// Backend stores the files of one sink. It sits above files and is not a file system:
// an object store can neither truncate nor rename, and HDFS must recover a lease first.
// The sink decides what goes into which file and when it counts; the backend decides
// how bytes are kept. A file's lifecycle:
//
//	Stage → (Write | Undo | Sync)… → Close → Publish or Discard
//
// and after a crash at any point of it:
//
//	Recover → Publish or Discard
//
// "Durable" means that it survives the loss of power. Methods may be called
// concurrently, for different files. Those without a context bound their own waits.
type Backend interface {
	// Check says why no file could be staged now. It changes nothing.
	Check() error

	// Stage begins an empty file that is to be published as rec.Final. It returns
	// ErrNameTaken if rec.Path or rec.Final is taken, and the sink tries other names.
	// It fills in what Recover will need to recognize the file. A file whose Path
	// equals its Final is written in place and never published; a backend that cannot
	// do that changes Path.
	//
	// Nothing is durable yet. The sink commits rec before the first Write; a crash
	// before that is followed by no Recover, so Stage should leave little behind.
	Stage(ctx context.Context, rec *Record) (Writer, error)

	// Publish makes the rec.Length bytes of a closed or recovered file appear at once
	// as rec.Final. It overwrites nothing: if the name is taken it picks a similar one,
	// or fails. It is repeated after an error or a crash, and publishes once. It is
	// durable when the next SyncNames returns; until then the sink keeps rec.
	Publish(rec Record) error

	// Discard removes a closed or recovered file of which nothing counts. A file that
	// is gone already is no error. The sink does not wait for this to be durable.
	Discard(rec Record) error

	// SyncNames makes every Stage and Publish durable that returned before the call.
	// Its errors are treated as those of Writer.Sync.
	SyncNames() error

	// Recover finds the file of an earlier run by its last committed record, whose Dir
	// may be that of an earlier configuration. With Location.Replays, what lies beyond
	// rec.Length is durably gone when it returns, or at least never published; without,
	// every Write is kept. It leaves alone another file that has taken the name.
	// Nothing is appended to a recovered file. With Location.Portable a published file stays
	// whole: rec may be from an older copy of the cluster. So it does with rec.Renaming: a wider
	// column may have made it longer. See also CommitMarker.
	Recover(rec Record) (Recovered, error)

	// Close releases what the backend holds, and changes no file.
	Close()
}

// ErrNameTaken is the error of Stage for a name that is not free.
var ErrNameTaken = errors.New("file name is taken")

// Writer is a staged file. One goroutine at a time uses it, except that Sync may run
// beside Write, Undo and Deleted.
type Writer interface {
	// Write appends p and does not keep it. After an error n bytes may be in the file,
	// and Undo follows. Nothing is durable yet, but without Location.Replays the bytes
	// must survive a crash of the process: nobody else has them.
	Write(ctx context.Context, p []byte) (n int, err error)

	// Undo drops what lies beyond length, which is the length before the last Write or
	// one that was synced. It need not be durable. No Write follows it. After an error
	// the file is left to the next Recover.
	Undo(length int64) error

	// Sync makes the first length bytes durable, so that Recover can return to exactly
	// that length. An error stops the node, as a failed fsync must, unless it wraps
	// api.ErrUnavailable.
	Sync(length int64) error

	// Deleted reports that somebody else has removed the file, so that further writes
	// would be lost. It is called once for each batch and must be cheap.
	Deleted() bool

	// Close releases the file. It neither syncs nor publishes: that is also how a
	// failed run leaves its files.
	Close() error
}

// OrphanAdopter is a Backend that can publish what a killed Flume agent left in use.
type OrphanAdopter interface {
	// AdoptOrphans publishes each file below Location.Dir to which finalName gives a
	// name, unless it is being written or was modified after idleSince. It removes
	// empty ones, and does no more than that where the name is the file's own.
	AdoptOrphans(ctx context.Context, finalName func(path string) string, idleSince time.Time)
}

// Open returns the Backend for a location, or says why no file can be written there.
type Open func(Location) (Backend, error)

// Recovered is what Recover found of a file.
type Recovered struct {
	Path    string // the record's Path, or its Final if it is published; "" if it is gone
	Size    int64  // of the file now
	Dropped int64  // bytes beyond the committed length that Recover removed
}

// Location is where a sink writes, and on which terms.
type Location struct {
	// URL is the store: a lower-case scheme and a host, with no path. It is nil for the
	// local file system. Its User may hold a secret, so messages show Store instead.
	URL *url.URL
	Dir string // absolute slash path in the store: the root of all new files
	// MakeDir allows the backend to create Dir. Otherwise a missing Dir is an error:
	// it may be a volume that is not mounted.
	MakeDir bool
	// Varies says that events or the time choose the directory or the prefix of a file.
	Varies   bool
	Replays  bool // see api.Env
	Portable bool // see api.Env and Sealer
	Log      *slog.Logger
	// VerifyOnly says that only Verify, Check and Close follow. Open must then create
	// and clean up nothing: a running sink may use the same place.
	VerifyOnly bool
	// RecoverOnly says that no new file is written here, so Dir need not be writable.
	RecoverOnly bool

	// The rest is for remote stores.
	Hadoop      hadoopconf.Conf
	Auth        Auth
	Timeout     time.Duration // of one call; positive for an hdfs sink
	MinReplicas int           // hdfs.minBlockReplicas; 0 if it is not set
	// StagingDir, StagingCipher and AdmitStaging are those of api.Env.
	StagingDir    string
	StagingCipher *encryption.Cipher
	AdmitStaging  func(bytes int) error
	Background    *Background
	Lost          *api.Losses // of staging files
}

// Store names the store without credentials, as in "hdfs://nn:8020". The local file
// system is "".
func (l Location) Store() string {
	if l.URL == nil {
		return ""
	}
	return l.URL.Scheme + "://" + l.URL.Host
}

func (l Location) scheme() string {
	if l.URL == nil {
		return "file"
	}
	return l.URL.Scheme
}

// inHDFS is true for hdfs, webhdfs and swebhdfs.
func (l Location) inHDFS() bool { return strings.HasSuffix(l.scheme(), "hdfs") }

// Auth is who a sink is to Hadoop.
type Auth struct {
	User      string // for simple authentication: see hadoopconf.User
	Principal string // with Keytab, for Kerberos
	Keytab    string
	ProxyUser string // to impersonate; "" for nobody
}

// Owner is the user whose home directory a relative path is in. For a principal it is
// the first component, as by Hadoop's default auth_to_local rule.
func (a Auth) Owner() string {
	switch {
	case a.ProxyUser != "":
		return a.ProxyUser
	case a.Principal != "":
		return a.Principal[:strings.IndexAny(a.Principal+"@", "/@")]
	}
	return a.User
}
