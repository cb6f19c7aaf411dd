package kubernetescmd

import (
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
	"github.com/sluicehq/sluice/runtime/config"
)

// pod is what sets a node of a StatefulSet apart from the others.
type pod struct {
	name, rack         string
	bootstrapNodes     int
	internal, external string // advertised HOST:PORT
	portPerPod         bool
	hosts              []string       // further names for the certificate
	caDir, usersDir    string         // empty in an unsecured cluster
	tls                ownCertificate // zero without one
}

// settings returns the pod's settings file. Ordinals start at 0 and broker ids at 1.
func (p pod) settings() ([]byte, error) {
	ordinal, err := strconv.ParseUint(p.name[strings.LastIndex(p.name, "-")+1:], 10, 16)
	if err != nil {
		return nil, fmt.Errorf("--pod %q: want the name of a StatefulSet's pod, such as sluice-0", p.name)
	}
	advertise := "internal=" + p.internal
	if p.external != "" {
		at := strings.LastIndex(p.external, ":") // an IPv6 address from the downward API has no brackets
		port, err := strconv.ParseUint(p.external[at+1:], 10, 16)
		if err != nil || at < 1 {
			return nil, fmt.Errorf("--external %q: want HOST:PORT", p.external)
		}
		if p.portPerPod {
			port += ordinal
		}
		advertise += ",external=" + net.JoinHostPort(hostOf(p.external), strconv.FormatUint(port, 10))
	}
	var bootstrap []string
	if int(ordinal) < p.bootstrapNodes { // later pods join, and can never start a second cluster
		for id := 1; id <= p.bootstrapNodes; id++ {
			bootstrap = append(bootstrap, strconv.Itoa(id))
		}
	}
	return fmt.Appendf(nil, "node: %q\nbroker-id: %d\nrack: %q\nbootstrap: %q\nkafka-advertise: %q\n",
		p.name, ordinal+1, p.rack, strings.Join(bootstrap, ","), advertise), nil
}

func hostOf(address string) string {
	return strings.Trim(address[:max(0, strings.LastIndex(address, ":"))], "[]")
}

// write fills dir, which may hold the files of an earlier start of the pod.
func (p pod) write(dir string) error {
	settings, err := p.settings()
	if err == nil && p.tls.dir != "" {
		var serving string
		serving, err = p.tls.prepareNode(dir, p.external != "")
		settings = append(settings, serving...)
	}
	if err == nil {
		err = os.WriteFile(filepath.Join(dir, "sluice.yaml"), settings, 0o600)
	}
	if err == nil && p.caDir != "" {
		hosts := slices.DeleteFunc(append([]string{hostOf(p.internal), hostOf(p.external)}, p.hosts...), func(h string) bool { return h == "" })
		err = securityinit.WriteKeystore(dir, p.caDir, p.name, hosts)
	}
	if err == nil && p.usersDir != "" {
		err = p.writeInitialUsers(filepath.Join(dir, "initial-users"))
	}
	return err
}

// writeInitialUsers salts with the cluster's CA. A node warns of a file whose verifiers
// differ from the stored ones, as those with random salts would.
func (p pod) writeInitialUsers(path string) error {
	ca, err := os.ReadFile(filepath.Join(p.caDir, "ca.crt"))
	if err != nil {
		return err
	}
	list, err := users.ReadDir(p.usersDir)
	if err != nil {
		return err
	}
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	for _, u := range list {
		u.SaltSeed = string(ca)
		if err := config.AddInitialUser(path, u); err != nil {
			return err
		}
	}
	return nil
}
