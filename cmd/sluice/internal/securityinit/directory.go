package securityinit

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/sluicehq/sluice/internal/durable"
	"github.com/sluicehq/sluice/internal/security/scram"
)

// The files of the directory, and of each node's below it.
const (
	caCertFile     = "ca.crt"
	caKeyFile      = "ca.key"
	clusterKeyFile = "cluster.key"
	usersFile      = "initial-users"
	clientFile     = "client.properties"
	kcatFile       = "kcat.conf"
	layoutFile     = "nodes.json"
	keystoreFile   = "node.pem"
	settingsFile   = "sluice.yaml"
)

// directory is what init writes.
type directory struct {
	path string
	layout
	ca *authority
}

// create writes a new directory at path, which must be missing or empty.
func create(path string, l layout, days int) (*directory, error) {
	if entries, err := os.ReadDir(path); len(entries) > 0 {
		return nil, fmt.Errorf("%s is not empty, and init overwrites nothing: choose another directory, or use sluice security add-node or renew", path)
	} else if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	caPath, err := filepath.Abs(filepath.Join(path, caCertFile))
	if err != nil {
		return nil, err
	}
	certificate, key, err := NewAuthority()
	if err != nil {
		return nil, err
	}
	password := rand.Text()
	if err := os.MkdirAll(path, 0o700); err != nil {
		return nil, err
	}
	if err := writeFiles(path, map[string][]byte{
		caCertFile: certificate, caKeyFile: key, clusterKeyFile: []byte(rand.Text() + rand.Text() + "\n"),
		clientFile: l.clientProperties(password, certificate), kcatFile: l.kcatConfig(password, caPath), ".gitignore": []byte("*\n"),
	}); err != nil {
		return nil, err
	}
	if err := scram.AddInitialUser(filepath.Join(path, usersFile), scram.InitialUser{Name: l.Admin, Password: password}); err != nil {
		return nil, err
	}
	d := &directory{path: path, layout: l}
	if d.ca, err = loadAuthority(path); err != nil {
		return nil, err
	}
	for _, n := range l.Nodes {
		if err := d.writeNode(n, true, days); err != nil {
			return nil, err
		}
	}
	return d, d.save()
}

// open reads a directory that init has written.
func open(path string) (*directory, error) {
	d := &directory{path: path}
	text, err := os.ReadFile(filepath.Join(path, layoutFile))
	if err != nil {
		return nil, fmt.Errorf("%s is not a directory of sluice security init: %w", path, err)
	}
	err = json.Unmarshal(text, &d.layout)
	if err == nil && (len(d.Nodes) == 0 || slices.ContainsFunc(d.Nodes, func(n node) bool { return len(n.Hosts) == 0 || !plainName.MatchString(n.Name) })) {
		err = errors.New("want nodes that each have a name and hosts")
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", filepath.Join(path, layoutFile), err)
	}
	d.ca, err = loadAuthority(path)
	return d, err
}

func (d *directory) save() error {
	text, err := json.MarshalIndent(d.layout, "", "  ")
	if err != nil {
		return err
	}
	return durable.File{Path: filepath.Join(d.path, layoutFile), KeepOwner: true}.Replace(append(text, '\n'))
}

// writeNode writes all that a node needs, and nothing else, into a new directory.
func (d *directory) writeNode(n node, bootstrapVoter bool, days int) error {
	keystore, _, err := d.ca.issue(n.Name, n.Hosts, days)
	if err != nil {
		return err
	}
	files := map[string][]byte{keystoreFile: keystore, settingsFile: d.settings(n, bootstrapVoter)}
	for _, name := range []string{caCertFile, clusterKeyFile, usersFile} {
		if files[name], err = os.ReadFile(filepath.Join(d.path, name)); err != nil {
			return err
		}
	}
	if err := os.Mkdir(filepath.Join(d.path, n.Name), 0o700); err != nil {
		return err
	}
	return writeFiles(filepath.Join(d.path, n.Name), files)
}

// renew replaces a node's key and certificate.
func (d *directory) renew(n node, days int) (path string, expires time.Time, err error) {
	keystore, expires, err := d.ca.issue(n.Name, n.Hosts, days)
	if err == nil {
		err = os.MkdirAll(filepath.Join(d.path, n.Name), 0o700) // it may have been moved to its machine
	}
	if err != nil {
		return "", expires, err
	}
	path = filepath.Join(d.path, n.Name, keystoreFile)
	return path, expires, durable.File{Path: path, KeepOwner: true}.Replace(keystore)
}

// writeFiles creates files that do not exist yet. Only the CA's certificate is public.
func writeFiles(dir string, files map[string][]byte) error {
	for name, content := range files {
		mode := fs.FileMode(0o600)
		if name == caCertFile {
			mode = 0o644
		}
		f, err := os.OpenFile(filepath.Join(dir, name), os.O_WRONLY|os.O_CREATE|os.O_EXCL, mode)
		if err == nil {
			err = fill(f, content)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func fill(f *os.File, content []byte) error {
	_, err := f.Write(content)
	return errors.Join(err, f.Sync(), f.Close())
}

// WriteKeystore writes a node's key and certificate into dir. The CA in caDir signs it for as
// long as it is valid itself.
func WriteKeystore(dir, caDir, name string, hosts []string) error {
	ca, err := loadAuthority(caDir)
	if err != nil {
		return err
	}
	keystore, _, err := ca.issue(name, hosts, authorityDays)
	if err != nil {
		return err
	}
	return durable.File{Path: filepath.Join(dir, keystoreFile)}.Replace(keystore)
}
