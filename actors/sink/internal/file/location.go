package file

import (
	"log/slog"
	"net/url"
	"strings"
	"time"

	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/internal/client/hadoopconf"
	"github.com/sluicehq/sluice/persistence/encryption"
)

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
