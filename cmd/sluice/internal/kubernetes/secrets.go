package kubernetes

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
)

// NewAuthority generates a CA, in PEM.
type NewAuthority func() (certificate, key []byte, err error)

// EnsureSecrets keeps the Secret that exists, and creates one unless a running cluster has lost it.
func EnsureSecrets(ctx context.Context, a *API, name, properties string, newAuthority NewAuthority) error {
	// Argo CD would prune a Secret that the chart rendered earlier.
	const keep = `{"metadata": {"annotations": {"argocd.argoproj.io/sync-options": "Prune=false,Delete=false"}}}`
	if err := a.do(ctx, http.MethodPatch, a.path("secrets/"+name), []byte(keep), nil); !errors.Is(err, errNotFound) {
		return err
	}
	set, err := a.statefulSet(ctx, strings.TrimSuffix(name, "-secrets"))
	if err != nil && !errors.Is(err, errNotFound) {
		return err
	}
	if set.Status.ReadyReplicas > 0 {
		return fmt.Errorf("the Secret %s is missing, and new keys and passwords would not fit the running cluster; restore it", name)
	}
	return createSecrets(ctx, a, name, properties, newAuthority)
}

// createSecrets makes what the chart's secret.yaml does. The Secret has no labels, so that
// no tool takes it for a part of the release that it may prune.
func createSecrets(ctx context.Context, a *API, name, properties string, newAuthority NewAuthority) error {
	certificate, key, err := newAuthority()
	if err != nil {
		return err
	}
	password := rand.Text()
	secret, err := json.Marshal(map[string]any{
		"metadata":  map[string]string{"name": name},
		"immutable": true,
		"stringData": map[string]string{
			"ca.crt":              string(certificate),
			"ca.key":              string(key),
			"cluster.key":         rand.Text() + rand.Text(),
			"admin.password":      password,
			"prometheus.username": "prometheus",
			"prometheus.password": rand.Text(),
			"client.properties":   strings.ReplaceAll(properties, "{password}", password),
		},
	})
	if err != nil {
		return err
	}
	if err := a.do(ctx, http.MethodPost, a.path("secrets"), secret, nil); !errors.Is(err, errConflict) {
		return err
	}
	return nil
}
