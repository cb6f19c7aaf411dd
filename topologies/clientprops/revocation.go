package clientprops

import (
	"crypto/tls"
	"fmt"
	"os"

	"github.com/sluicehq/sluice/internal/java/jaas"
	"github.com/sluicehq/sluice/internal/security/trust"
)

// crlMax bounds a file of revocation lists.
const crlMax = 4 << 20

// checkRevocation has config refuse revoked brokers. Each connection reads the lists anew.
func (c *Client) checkRevocation(config *tls.Config) []mistake {
	path := c.values[trust.CRLSetting]
	if path == "" {
		if trust.RevocationAsked(jaas.FromEnvironment(os.Getenv)) {
			return invalid(trust.CRLSetting, fmt.Sprintf("%v; set this to a file of CRLs, or remove the option", trust.ErrNoFetching))
		}
		return nil
	}
	if _, err := readCRLs(path); err != nil {
		return invalid(trust.CRLSetting, err.Error())
	}
	config.VerifyConnection = func(state tls.ConnectionState) error {
		lists, err := readCRLs(path)
		if err != nil {
			return fmt.Errorf("%s: %w", trust.CRLSetting, err)
		}
		return lists.Check(state.VerifiedChains)
	}
	return nil
}

func readCRLs(path string) (*trust.CRLs, error) {
	if info, err := os.Stat(path); err == nil && (!info.Mode().IsRegular() || info.Size() > crlMax) {
		return nil, fmt.Errorf("%s is not a regular file of at most %d MiB", path, crlMax>>20)
	}
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	lists, err := trust.ParseCRLs(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return lists, nil
}
