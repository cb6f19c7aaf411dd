package kubernetes

import (
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/sluicehq/sluice/cmd/sluice/internal/securityinit"
	"github.com/sluicehq/sluice/cmd/sluice/internal/users"
	"github.com/sluicehq/sluice/internal/security/scram"
)

// Pod is what sets a node of a StatefulSet apart from the others.
type Pod struct {
	Name, Rack         string
	BootstrapNodes     int
	Internal, External string // advertised HOST:PORT
	PortPerPod         bool
	Hosts              []string       // further names for the certificate
	CADir, UsersDir    string         // empty in an unsecured cluster
	TLS                OwnCertificate // zero without one
}

// settings returns the pod's settings file. Ordinals start at 0 and broker ids at 1.
func (p Pod) settings() ([]byte, error) {
	ordinal, err := strconv.ParseUint(p.Name[strings.LastIndex(p.Name, "-")+1:], 10, 16)
	if err != nil {
		return nil, fmt.Errorf("--pod %q: want the name of a StatefulSet's pod, such as sluice-0", p.Name)
	}
	advertise := "internal=" + p.Internal
	if p.External != "" {
		at := strings.LastIndex(p.External, ":") // an IPv6 address from the downward API has no brackets
		port, err := strconv.ParseUint(p.External[at+1:], 10, 16)
		if err != nil || at < 1 {
			return nil, fmt.Errorf("--external %q: want HOST:PORT", p.External)
		}
		if p.PortPerPod {
			port += ordinal
		}
		advertise += ",external=" + net.JoinHostPort(hostOf(p.External), strconv.FormatUint(port, 10))
	}
	var bootstrap []string
	if int(ordinal) < p.BootstrapNodes { // later pods join, and can never start a second cluster
		for id := 1; id <= p.BootstrapNodes; id++ {
			bootstrap = append(bootstrap, strconv.Itoa(id))
		}
	}
	return fmt.Appendf(nil, "node: %q\nbroker-id: %d\nrack: %q\nbootstrap: %q\nkafka-advertise: %q\n",
		p.Name, ordinal+1, p.Rack, strings.Join(bootstrap, ","), advertise), nil
}

func hostOf(address string) string {
	return strings.Trim(address[:max(0, strings.LastIndex(address, ":"))], "[]")
}

// Write fills dir, which may hold the files of an earlier start of the pod.
func (p Pod) Write(dir string) error {
	settings, err := p.settings()
	if err == nil && p.TLS.Dir != "" {
		var serving string
		serving, err = p.TLS.prepareNode(dir, p.External != "")
		settings = append(settings, serving...)
	}
	if err == nil {
		err = os.WriteFile(filepath.Join(dir, "sluice.yaml"), settings, 0o600)
	}
	if err == nil && p.CADir != "" {
		hosts := slices.DeleteFunc(append([]string{hostOf(p.Internal), hostOf(p.External)}, p.Hosts...), func(h string) bool { return h == "" })
		err = securityinit.WriteKeystore(dir, p.CADir, p.Name, hosts)
	}
	if err == nil && p.UsersDir != "" {
		err = p.writeInitialUsers(filepath.Join(dir, "initial-users"))
	}
	return err
}

// writeInitialUsers salts with the cluster's CA. A node warns of a file whose verifiers
// differ from the stored ones, as those with random salts would.
func (p Pod) writeInitialUsers(path string) error {
	ca, err := os.ReadFile(filepath.Join(p.CADir, "ca.crt"))
	if err != nil {
		return err
	}
	list, err := users.ReadDir(p.UsersDir)
	if err != nil {
		return err
	}
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	for _, u := range list {
		u.SaltSeed = string(ca)
		if err := scram.AddInitialUser(path, u); err != nil {
			return err
		}
	}
	return nil
}

// OwnCertificate is the mounted Secret of the chart's value tls.secretName.
//
// A public CA signs no names inside Kubernetes. Such a certificate serves only the external
// listener, and nothing in the cluster trusts its issuer. No certificate of this Secret
// verifies a peer or a client: nodes know each other by the generated CA alone.
type OwnCertificate struct {
	Dir     string
	Service string // the host name that clients inside Kubernetes dial
}

func (c OwnCertificate) file(name string) string { return filepath.Join(c.Dir, name) }

func (c OwnCertificate) namesService() (bool, error) {
	text, err := os.ReadFile(c.file("tls.crt"))
	if err != nil {
		return false, fmt.Errorf("tls.secretName: %w", err)
	}
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if block.Type != "CERTIFICATE" {
			continue
		}
		leaf, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return false, fmt.Errorf("tls.secretName: tls.crt: %w", err)
		}
		return leaf.VerifyHostname(c.Service) == nil, nil
	}
	return false, errors.New("tls.secretName: tls.crt has no PEM certificate")
}

// prepareNode links the trust of kubectl exec into runDir. If the internal listener and HTTPS
// cannot serve the certificate, it returns the settings that give them the node's generated one.
func (c OwnCertificate) prepareNode(runDir string, hasExternal bool) (settings string, err error) {
	internal, err := c.namesService()
	switch {
	case err != nil:
		return "", err
	case internal:
	case hasExternal:
		// Security configs of the settings file are added to those of the pod's variable.
		settings = fmt.Sprintf("broker-configs: %q\n", "listener.name.internal.ssl.keystore.location="+filepath.Join(runDir, "node.pem"))
	default:
		return "", fmt.Errorf("tls.secretName: no listener can serve tls.crt, which does not name %s; "+
			"add that name and the pods' names, or set external.enabled and external.host", c.Service)
	}
	return settings, c.linkTrust(runDir, internal)
}

// LinkTrust makes runDir the working directory of a hook's clients.
func (c OwnCertificate) LinkTrust(runDir string) error {
	internal, err := c.namesService()
	if err != nil && !errors.Is(err, fs.ErrNotExist) { // a hook may run before the certificate is issued
		return err
	}
	return c.linkTrust(runDir, internal)
}

// linkTrust makes runDir the working directory of clients: client.properties names a
// relative ca.crt. Unlike copies, links follow a renewal.
func (c OwnCertificate) linkTrust(runDir string, internal bool) error {
	trusted := "ca.crt"
	if !internal {
		trusted = "cluster-ca.crt"
	} else if ca, err := os.Stat(c.file("ca.crt")); err != nil || ca.Size() == 0 { // some issuers write an empty one
		trusted = "tls.crt"
	}
	for name, target := range map[string]string{"ca.crt": trusted, "client.properties": "client.properties"} {
		link := filepath.Join(runDir, name)
		if err := os.Remove(link); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		if err := os.Symlink(c.file(target), link); err != nil {
			return err
		}
	}
	return nil
}
