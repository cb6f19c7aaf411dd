package kubernetes

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strconv"
	"strings"
	"time"
)

const (
	accountDir       = "/var/run/secrets/kubernetes.io/serviceaccount/"
	requestTimeout   = 10 * time.Second
	maxResponseBytes = 8 << 20
	// A new role binding takes a moment to apply, and an API server may be restarting.
	maxAttempts = 30
	retryDelay  = time.Second
)

var errNotFound = errors.New("not found")

// api reads and patches objects on the API server as the pod's service account.
type api struct {
	url, namespace string
	token          func() ([]byte, error) // the kubelet rotates it
	client         *http.Client
}

func inCluster() (*api, error) {
	ca, caErr := os.ReadFile(accountDir + "ca.crt")
	namespace, err := os.ReadFile(accountDir + "namespace")
	if err := errors.Join(caErr, err); err != nil {
		return nil, fmt.Errorf("this command runs in a pod with a service account: %w", err)
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca)
	return &api{
		url:       "https://" + net.JoinHostPort(os.Getenv("KUBERNETES_SERVICE_HOST"), os.Getenv("KUBERNETES_SERVICE_PORT")),
		namespace: string(namespace),
		token:     func() ([]byte, error) { return os.ReadFile(accountDir + "token") },
		client:    &http.Client{Timeout: requestTimeout, Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}}},
	}, nil
}

// object has the fields of a Node, a StatefulSet and a Secret that the commands read.
type object struct {
	Data     map[string][]byte
	Metadata struct {
		Labels, Annotations map[string]string
		Generation          int64
	}
	Spec   struct{ Replicas int32 }
	Status struct {
		ObservedGeneration             int64
		UpdatedReplicas, ReadyReplicas int32
	}
}

func (a *api) node(ctx context.Context, name string) (object, error) {
	return a.get(ctx, "/api/v1/nodes/"+name)
}

func (a *api) statefulSet(ctx context.Context, name string) (object, error) {
	return a.get(ctx, "/apis/apps/v1/namespaces/"+a.namespace+"/statefulsets/"+name)
}

// size is how many nodes a StatefulSet's cluster has. The chart's annotation still counts
// those that kubectl scale has stopped.
func (o object) size() int32 {
	released, _ := strconv.ParseInt(o.Metadata.Annotations["sluice/replicas"], 10, 32)
	return max(o.Spec.Replicas, int32(released))
}

func (a *api) get(ctx context.Context, path string) (object, error) {
	return a.do(ctx, http.MethodGet, path, nil)
}

func (a *api) do(ctx context.Context, method, path string, patch []byte) (o object, err error) {
	for attempt := 1; ; attempt++ {
		if o, err = a.doOnce(ctx, method, path, patch); err == nil {
			return o, nil
		}
		if errors.Is(err, errNotFound) || attempt == maxAttempts || pause(ctx, retryDelay) != nil {
			return o, fmt.Errorf("%s %s in Kubernetes: %w", strings.ToLower(method), path, err)
		}
	}
}

func (a *api) doOnce(ctx context.Context, method, path string, patch []byte) (o object, err error) {
	token, err := a.token()
	if err != nil {
		return o, err
	}
	request, err := http.NewRequestWithContext(ctx, method, a.url+path, bytes.NewReader(patch))
	if err != nil {
		return o, err
	}
	request.Header.Set("Authorization", "Bearer "+strings.TrimSpace(string(token)))
	request.Header.Set("Content-Type", "application/merge-patch+json")
	response, err := a.client.Do(request)
	if err != nil {
		return o, err
	}
	defer func() { _ = response.Body.Close() }()
	body := json.NewDecoder(io.LimitReader(response.Body, maxResponseBytes))
	switch response.StatusCode {
	case http.StatusOK:
		err = body.Decode(&o)
		return o, err
	case http.StatusNotFound:
		return o, errNotFound
	}
	var refusal struct{ Message string }
	_ = body.Decode(&refusal) // the status says enough without it
	return o, fmt.Errorf("%s: %s", response.Status, refusal.Message)
}

func pause(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
