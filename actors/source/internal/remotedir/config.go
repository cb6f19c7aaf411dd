package remotedir

import (
	"errors"
	"fmt"
	"path"
	"regexp"
	"strings"
	"time"

	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/actors/source/interceptor"
	"github.com/sluicehq/sluice/actors/source/internal/deserializer"
	"github.com/sluicehq/sluice/actors/source/internal/fileio"
	"github.com/sluicehq/sluice/internal/client/hadoopconf"
	"github.com/sluicehq/sluice/internal/client/kerberos"
	"github.com/sluicehq/sluice/topologies"
)

// defaultPollDelay replaces spooldir's 500 ms: a listing loads a NameNode, and S3 bills it.
const defaultPollDelay = 10 * time.Second

var urlPrefix = regexp.MustCompile(`^[A-Za-z][A-Za-z0-9+.-]*://`)

// Wanted says whether the settings of a spooldir source name a URL, not a local directory.
func Wanted(s topologies.Settings) bool { return urlPrefix.MatchString(s.Path("spoolDir")) }

type config struct {
	origin string // scheme://host, without credentials
	dir    string

	recursive       bool
	include, ignore interceptor.Matcher
	order           string
	pollDelay       time.Duration
	writersUnknown  bool // the store does not show which files are open
	quiet           time.Duration

	deserializing              *deserializer.Deserializing
	batchSize                  int
	fileHeader, basenameHeader string

	delete, rename bool
	suffix         string
}

// New is the api.Factory of the source.
func New(s topologies.Settings, env api.Env) (api.Source, error) {
	at, err := locate(s)
	// A file is often validated away from the cluster and its configuration: Run reports that.
	if err != nil && !errors.Is(err, hadoopconf.ErrNoHost) {
		s.Fail("spoolDir", err.Error())
	}
	c := readConfig(s)
	if err := s.Err(); err != nil {
		return nil, err
	}
	c.origin, c.dir = at.Scheme+"://"+at.Host, path.Join("/", at.Path.Path)
	c.writersUnknown = strings.HasSuffix(at.Scheme, "webhdfs")
	return newSource(c, env, func() (Store, error) {
		if err != nil {
			return nil, fmt.Errorf("spoolDir: %w", err)
		}
		return stores()[at.Scheme](at)
	}), nil
}

func readConfig(s topologies.Settings) config {
	c := config{
		recursive: s.Bool("recursiveDirectorySearch"),
		include:   fileio.NamePattern(s, "includePattern"),
		ignore:    fileio.NamePattern(s, "ignorePattern"),
		order:     strings.ToLower(s.String("consumeOrder")),
		pollDelay: defaultPollDelay,
		quiet:     s.Duration("quietPeriod"),
		batchSize: max(1, s.Int("batchSize")),
		delete:    strings.EqualFold(s.String("deletePolicy"), "immediate"),
		rename:    s.Has("trackingPolicy") && strings.EqualFold(s.String("trackingPolicy"), "rename"),
		suffix:    s.String("fileSuffix"),
	}
	if s.Has("pollDelay") {
		c.pollDelay = s.Duration("pollDelay")
	}
	if s.Bool("fileHeader") {
		c.fileHeader = s.String("fileHeaderKey")
	}
	if s.Bool("basenameHeader") {
		c.basenameHeader = s.String("basenameHeaderKey")
	}
	if c.suffix == "" || strings.ContainsAny(c.suffix, "/\x00") {
		s.Fail("fileSuffix", "must not be empty, or contain a slash or NUL")
	}
	c.deserializing, _ = deserializer.NewDeserializing(s) // its errors are in s.Err
	if c.deserializing != nil && c.deserializing.IsJava() {
		s.Fail("deserializer", "a Java deserializer reads only local files, as in Flume; use LINE, AVRO or BLOB, or a local spoolDir")
	}
	if c.deserializing != nil && !s.Has("deserializer.maxLineLength") && !s.Has("bufferMaxLineLength") {
		c.deserializing.KeepLongLines()
	}
	return c
}

// matches treats a pattern that times out as no match.
func matches(m interceptor.Matcher, name string) bool {
	ok, err := m.Full([]byte(name))
	return ok && err == nil
}

// callTimeout bounds a call to a store, and a read that makes no progress.
const callTimeout = 30 * time.Second

// location is a store, and who reads it.
type location struct {
	hadoopconf.Path
	hadoop    hadoopconf.Conf
	login     kerberos.Config
	proxyUser string
}

// stores opens a store by its scheme. None of them connects yet.
// As a variable, it would link them into every program that imports the package.
func stores() map[string]func(location) (Store, error) {
	return map[string]func(location) (Store, error){
		"hdfs": openHDFS, "webhdfs": openWebHDFS, "swebhdfs": openWebHDFS, "s3": openS3, "s3a": openS3, "s3n": openS3,
	}
}

func locate(s topologies.Settings) (at location, err error) {
	at.login = kerberos.Config{Principal: strings.TrimSpace(s.String("kerberosPrincipal")), Keytab: s.Path("kerberosKeytab")}
	at.proxyUser = strings.TrimSpace(s.String("proxyUser"))
	if at.Path, err = hadoopconf.ParsePath(s.Path("spoolDir")); err != nil {
		return at, err
	}
	if stores()[at.Scheme] == nil {
		return at, fmt.Errorf("cannot read from %s://; use hdfs://, webhdfs://, s3a://, or a local path without a scheme", at.Scheme)
	}
	if at.hadoop, err = hadoopconf.Load(); err != nil {
		return at, fmt.Errorf("read Hadoop's configuration: %w", err)
	}
	if at.Path, err = at.hadoop.Qualify(at.Path, hadoopconf.User()); err != nil {
		return at, err
	}
	return at, at.CheckHost()
}
