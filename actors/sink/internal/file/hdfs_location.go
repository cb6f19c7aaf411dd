package file

import (
	"cmp"
	"errors"
	"fmt"
	"path"
	"path/filepath"
	"strings"
	"time"

	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/actors/sink/internal/escape"
	"github.com/sluicehq/sluice/internal/client/hadoopconf"
	"github.com/sluicehq/sluice/internal/client/kerberos"
	"github.com/sluicehq/sluice/topologies"
)

// longestCall replaces hdfs.callTimeout = 0, which in Flume waits for ever.
const longestCall = 5 * time.Minute

// readLocation returns where an hdfs sink writes, and the pattern below Location.Dir.
func readLocation(s topologies.Settings, env api.Env) (at Location, below string) {
	at = Location{
		MakeDir:     true,
		Auth:        readAuth(s),
		Timeout:     cmp.Or(s.Duration("hdfs.callTimeout"), longestCall),
		MinReplicas: s.Int("hdfs.minBlockReplicas"),
	}
	pattern, err := at.resolve(s.String("hdfs.path"))
	// A file is often validated away from the cluster and its configuration.
	if err != nil && (!env.ValidateOnly || !errors.Is(err, hadoopconf.ErrNoHost)) {
		s.Fail("hdfs.path", err.Error())
	}
	at.Dir, below = splitPattern(pattern)
	switch {
	case strings.ContainsRune(pattern, 0) || hasLongName(at.Dir):
		s.Fail("hdfs.path", "invalid directory name: it is longer than 255 bytes, or contains a NUL character")
	case at.inHDFS() && strings.Contains(at.Dir, ":"):
		s.Fail("hdfs.path", "HDFS does not allow a colon in a directory name")
	}
	if err == nil {
		checkSchemaURL(s, at)
	}
	if at.inHDFS() {
		at.Auth.checkLogin(s)
	}
	return at, below
}

func readAuth(s topologies.Settings) Auth {
	return Auth{
		User:      hadoopconf.User(),
		Principal: strings.TrimSpace(s.String("hdfs.kerberosPrincipal")),
		Keytab:    s.Path("hdfs.kerberosKeytab"),
		ProxyUser: strings.TrimSpace(s.String("hdfs.proxyUser")),
	}
}

// checkLogin reports at its property what the Kerberos client would refuse.
func (a Auth) checkLogin(s topologies.Settings) {
	if _, err := kerberos.ParsePrincipal(a.Principal); err != nil && a.Principal != "" {
		s.Fail("hdfs.kerberosPrincipal", err.Error())
	}
	if a.Principal == "" && a.Keytab != "" {
		s.Fail("hdfs.kerberosKeytab", "it needs hdfs.kerberosPrincipal; klist -k lists the keytab's principals")
	}
}

// resolve sets the store that an hdfs.path means, and returns the absolute pattern in it.
func (l *Location) resolve(text string) (string, error) {
	if text == "" {
		return "", errors.New("it is required")
	}
	p, err := hadoopconf.ParsePath(text)
	if err != nil {
		return "", err
	}
	if p.Scheme != "file" {
		if l.Hadoop, err = hadoopconf.Load(); err != nil {
			return "", fmt.Errorf("read Hadoop's configuration: %w", err)
		}
		if p, err = l.Hadoop.Qualify(p, l.Auth.Owner()); err != nil {
			return path.Clean(p.Path), err
		}
	}
	if p.Scheme == "file" {
		if p.Host != "" || p.User != nil {
			return "", errors.New("a file: URL must not have a host: write file:///…")
		}
		return filepath.Abs(p.Path)
	}
	if p.Host, err = expandHost(p.Host); err != nil {
		return "", err
	}
	if err := p.CheckHost(); err != nil {
		return "", err
	}
	l.URL = p.Store()
	return path.Clean(p.Path), nil
}

// expandHost fills in %[localhost], %[ip] and %[fqdn]. Any other escape would let an
// event choose the server that gets the data and the credentials.
func expandHost(host string) (string, error) {
	if !strings.Contains(host, "%") {
		return host, nil
	}
	if strings.Count(host, "%") != strings.Count(host, "%[") {
		return "", errors.New("the host or bucket cannot depend on an event: move the escape into the path, or use a sink for each behind a multiplexing selector")
	}
	e, err := escape.NewEscaper(host, escape.EscapeOptions{})
	if err != nil {
		return "", errors.New("cannot expand the host: it may use %[localhost], %[ip] or %[fqdn], if this machine's name resolves")
	}
	expanded, err := e.Expand(nil, nil, 0, time.Time{})
	return string(expanded), err
}

// splitPattern splits an absolute pattern behind the last directory without an escape.
func splitPattern(pattern string) (dir, below string) {
	for i := range pattern {
		if escape.EscapeAt(pattern[i:]) != "" || escape.FieldEscapeAt(pattern[i:]) != "" {
			cut := strings.LastIndexByte(pattern[:i], '/')
			return path.Clean(pattern[:cut+1]), pattern[cut+1:]
		}
	}
	return pattern, ""
}

// legalInHDFS replaces what a NameNode refuses in a relative path, so that one header
// value cannot block the sink.
func legalInHDFS(name string) string {
	parts := strings.Split(strings.ReplaceAll(name, ":", "_"), "/")
	for i, part := range parts {
		if strings.EqualFold(part, ".snapshot") || part == ".reserved" {
			parts[i] = "_" + part[1:]
		}
	}
	return strings.Join(parts, "/")
}

// checkNamePart refuses a property whose text becomes part of file names and would
// make every one of them fail.
func checkNamePart(s topologies.Settings, property string) {
	switch text := s.String(property); {
	case strings.ContainsRune(text, 0):
		s.Fail(property, "a file name cannot contain a NUL character")
	case !filepath.IsLocal(strings.TrimLeft(text, "/") + "x"):
		s.Fail(property, "it must not point outside the sink's directory")
	}
}

// hasLongName says whether an element of path is too long for a file system.
func hasLongName(path string) bool {
	for name := range strings.SplitSeq(path, "/") {
		if len(name) > nameMax {
			return true
		}
	}
	return false
}
