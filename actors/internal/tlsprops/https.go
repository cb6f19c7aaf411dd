package tlsprops

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"

	"github.com/sluicehq/sluice/internal/security/keystores"
	"github.com/sluicehq/sluice/topologies"
)

// MutualHTTPS is [HTTPS] for a sink that also has trust-all-certs, and a client
// certificate in keystore.
func MutualHTTPS(s topologies.Settings) (*tls.Config, error) {
	config, err := HTTPS(s)
	if err != nil {
		return nil, err
	}
	if config == nil {
		config = &tls.Config{}
	}
	config.InsecureSkipVerify = s.Bool("trust-all-certs")
	if path := s.Path("keystore"); path != "" {
		certificate, err := keystores.LoadKeystore(path, s.String("keystore-password"))
		if errors.Is(err, fs.ErrNotExist) { // only a warning in validate: it may exist where the agent runs
			return nil, fmt.Errorf("%s: keystore: %w", s.Name(), err)
		}
		if err != nil {
			s.Fail("keystore", err.Error())
		}
		config.Certificates = []tls.Certificate{certificate}
	}
	return config, nil
}
