package hadoopconf

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"path"
	"regexp"
	"strconv"
	"strings"
)

// Path is a Hadoop path: [scheme:][//authority]path. Unlike in a URL, the characters
// %, ? and # mean nothing in its path.
type Path struct {
	Scheme string        // lower case; "" if there is none
	User   *url.Userinfo // may hold a secret
	Host   string        // host, host:port, name service or bucket
	Path   string
}

var (
	schemePrefix = regexp.MustCompile(`^([A-Za-z][A-Za-z0-9+.-]*):/`)
	hostAndPort  = regexp.MustCompile(`^([^:\[\]]*|\[[0-9A-Fa-f:.]+\]|%\[\w+\])(?::(\d*))?$`)
	hostName     = regexp.MustCompile(`^([\w.-]+|\[[0-9A-Fa-f:.]+\])$`)
)

// ParsePath splits text into its parts. Its errors do not quote text.
func ParsePath(text string) (Path, error) {
	m := schemePrefix.FindStringSubmatch(text)
	if m == nil && strings.Contains(text, "://") {
		return Path{}, errors.New("a URL must start with its scheme: remove the quotes or escapes before ://")
	}
	if m == nil {
		return Path{Path: text}, nil
	}
	p := Path{Scheme: strings.ToLower(m[1]), Path: text[len(m[1])+1:]}
	rest, hasAuthority := strings.CutPrefix(p.Path, "//")
	if !hasAuthority {
		return p, nil
	}
	if at := userinfoEnd(p.Scheme, rest); at >= 0 {
		name, password, hasPassword := strings.Cut(rest[:at], ":")
		name, badName := url.PathUnescape(name)
		password, badPassword := url.PathUnescape(password)
		if badName != nil || badPassword != nil {
			return Path{}, errors.New("the credentials before @ have a % that is not followed by two hex digits: write it as %25")
		}
		if p.User = url.User(name); hasPassword {
			p.User = url.UserPassword(name, password)
		}
		rest = rest[at+1:]
	}
	p.Host, rest, _ = strings.Cut(rest, "/")
	p.Path = "/" + rest
	return p, nil
}

// userinfoEnd is the index of the @ that ends the credentials in what follows "//", or -1.
// An S3 secret key often holds a slash that nobody has escaped.
func userinfoEnd(scheme, rest string) int {
	first, _, _ := strings.Cut(rest, "/")
	if at := strings.LastIndexByte(first, '@'); at >= 0 {
		return at
	}
	if strings.Contains(first, ":") && (strings.HasPrefix(scheme, "s3") || !hostAndPort.MatchString(first)) {
		return strings.IndexByte(rest, '@')
	}
	return -1
}

// CheckHost says what is wrong with a Host. It does not quote what may be a misplaced secret.
func (p Path) CheckHost() error {
	m := hostAndPort.FindStringSubmatch(p.Host)
	if m == nil || !hostName.MatchString(m[1]) {
		return fmt.Errorf("want %s://HOST[:PORT]/PATH, where HOST is a host name, a name service or a bucket", p.Scheme)
	}
	if port, err := strconv.Atoi(m[2]); strings.HasSuffix(p.Host, ":") || m[2] != "" && (err != nil || port < 1 || port > 65535) {
		return errors.New("the port must be between 1 and 65535")
	}
	return nil
}

// Store is the file system that p lies in, or nil for the local one.
func (p Path) Store() *url.URL {
	if p.Scheme == "" || p.Scheme == "file" {
		return nil
	}
	return &url.URL{Scheme: p.Scheme, User: p.User, Host: p.Host}
}

// String is p without its credentials.
func (p Path) String() string {
	if p.Scheme == "" {
		return p.Path
	}
	return p.Scheme + "://" + p.Host + p.Path
}

// ErrNoHost is the error of Qualify for a path such as hdfs:///logs when fs.defaultFS
// does not supply the host.
var ErrNoHost = errors.New("it names no host, and fs.defaultFS does not supply one")

// Qualify completes p from fs.defaultFS. A relative path is below the home directory of
// user, except on the local file system, where it stays relative.
func (c Conf) Qualify(p Path, user string) (Path, error) {
	if p.Scheme == "file" || p.Host != "" {
		return p, nil
	}
	fs, err := c.defaultFS()
	switch {
	case err != nil:
		return p, err
	case p.Scheme != fs.Scheme && strings.HasPrefix(p.Scheme, "s3"):
		return p, fmt.Errorf("%w: write %s://BUCKET/…", ErrNoHost, p.Scheme)
	case p.Scheme != "" && p.Scheme != fs.Scheme:
		return p, fmt.Errorf("%w: write %s://HOST/…, or point HADOOP_CONF_DIR at the cluster's core-site.xml", ErrNoHost, p.Scheme)
	}
	fs.Path = p.Path
	if fs.Scheme != "file" && !path.IsAbs(p.Path) {
		fs.Path = path.Join("/", cmp.Or(c.Get("dfs.user.home.dir.prefix"), "/user"), user, p.Path)
	}
	return fs, nil
}

func (c Conf) defaultFS() (Path, error) {
	const key = "fs.defaultFS"
	text := c.Get(key)
	switch {
	case text == "" || text == "local":
		return Path{Scheme: "file"}, nil
	case reference.MatchString(text):
		return Path{}, c.Errorf(key, "%s is undefined or refers to itself", reference.FindString(text))
	case !strings.Contains(text, "/"):
		text = "hdfs://" + text // Hadoop's oldest form is host:port
	}
	fs, err := ParsePath(text)
	switch {
	case err != nil:
	case fs.Scheme == "file":
		return Path{Scheme: "file"}, nil
	case fs.Scheme == "":
		err = errors.New("want a URL such as hdfs://namenode:8020")
	default:
		err = fs.CheckHost()
	}
	if err != nil {
		return Path{}, c.Errorf(key, "%w", err)
	}
	return fs, nil
}
