package site

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	mathrand "math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"sync"
	"time"
)

const (
	// certificateLifetime is a fortnight. Renewals come late enough for the nodes to warn.
	certificateLifetime = 14 * 24 * time.Hour / factor
	renewalPause        = certificateLifetime * 3 / 4
)

// keys renews the cluster's certificates before they expire, and rotates its encryption key.
type keys struct {
	site *site
	mu   sync.Mutex // one command at a time writes certificates
	// retiring are the encryption keys that were active before.
	retiring []string
}

func manageKeys(s *site) *keys {
	k := &keys{site: s}
	s.watchers.every(renewalPause, func(int) { s.check("renew the certificates", k.issue("renew")) })
	return k
}

func (k *keys) workload() workload {
	w := workload{name: "encryption"}
	if k.site.layout.encryption {
		w.changes, w.drain = []change{{"rotate the encryption key", k.rotate}}, k.retire
	}
	return w
}

// issue runs a verb of sluice security, whose certificates last at least a day, and shortens them.
func (k *keys) issue(verb string, args ...string) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	c := k.site.cluster
	if _, err := c.run(k.site.ctx, append([]string{"security", verb, c.secure()}, args...)...); err != nil {
		return err
	}
	ca, err := tls.LoadX509KeyPair(c.secure("ca.crt"), c.secure("ca.key"))
	if err != nil {
		return err
	}
	files, err := filepath.Glob(c.secure("*", "node.pem"))
	for _, file := range files {
		err = errors.Join(err, shorten(file, ca))
	}
	return err
}

func shorten(file string, ca tls.Certificate) error {
	pair, err := tls.LoadX509KeyPair(file, file)
	if err != nil {
		return err
	}
	pair.Leaf.NotAfter = time.Now().Add(certificateLifetime)
	certificate, err := x509.CreateCertificate(rand.Reader, pair.Leaf, ca.Leaf, pair.Leaf.PublicKey, ca.PrivateKey)
	if err != nil {
		return err
	}
	key, err := x509.MarshalPKCS8PrivateKey(pair.PrivateKey)
	if err != nil {
		return err
	}
	text := append(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}), pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate})...)
	return errors.Join(os.WriteFile(file+".new", text, 0o600), os.Rename(file+".new", file))
}

func (k *keys) rotate(*mathrand.Rand) error {
	c := k.site.cluster
	text, err := os.ReadFile(c.keyFile)
	if err != nil {
		return err
	}
	k.retiring = append(k.retiring, string(regexp.MustCompile(`(?m)^active (\S+)`).FindSubmatch(text)[1]))
	_, err = c.run(k.site.ctx, "encryption", "rotate", c.keyFile)
	return err
}

// retire removes the old keys, so that the last restart shows whether anything still needs them.
func (k *keys) retire(ctx context.Context) error {
	c := k.site.cluster
	for _, id := range k.retiring {
		command := []string{"encryption", "retire", c.keyFile, id}
		for _, n := range c.all() {
			command = append(command, n.Data)
		}
		if _, err := c.run(ctx, command...); err != nil {
			return err
		}
	}
	return nil
}
