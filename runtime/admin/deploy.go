package admin

import (
	"log/slog"

	"github.com/sluicehq/sluice/runtime/deploy"
)

// These types are those of package deploy, and documented there.
type (
	Definition  = deploy.Definition
	File        = deploy.File
	Loader      = deploy.Loader
	ConfigError = deploy.ConfigError
	Deployed    = deploy.Deployed
	Deployments = deploy.Deployments
	How         = deploy.How
	Registry    = deploy.Registry
	Share       = deploy.Share
	Host        = deploy.Host
	Version     = deploy.Version
)

// Where a definition came from; see [deploy.How].
const (
	FromAPI   = deploy.FromAPI
	FromFiles = deploy.FromFiles
)

// ReadDefinition calls [deploy.ReadDefinition].
func ReadDefinition(d Definition, paths ...string) (Definition, error) {
	return deploy.ReadDefinition(d, paths...)
}

// NewDeployments calls [deploy.NewDeployments].
func NewDeployments(node Node, load Loader, dir string, log *slog.Logger) *Deployments {
	return deploy.NewDeployments(node, load, dir, log)
}
