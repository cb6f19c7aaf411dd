// Package secure tests TLS, logins, ACLs, secrets and encryption at rest.
package secure

import (
	"testing"

	"github.com/sluicehq/sluice/e2e/internal/harness"
)

func TestMain(m *testing.M) { harness.Main(m) }
