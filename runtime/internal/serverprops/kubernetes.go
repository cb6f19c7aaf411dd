package serverprops

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/sluicehq/sluice/internal/text/textfile"
)

const (
	serviceAccountDir = "/var/run/secrets/kubernetes.io/serviceaccount"
	kubernetesTimeout = 10 * time.Second
	objectBytesMax    = 4 << 20 // Kubernetes allows 1 MiB of data, which is sent as base64
)

var objectName = regexp.MustCompile(`^(?:([a-z0-9][a-z0-9-]*)/)?([a-z0-9][a-z0-9.-]*)$`)

// fromKubernetes is Strimzi's provider of resource, which is secrets or configmaps:
// ${PROVIDER:[NAMESPACE/]NAME:KEY}. A key with wildcards gives all that match, joined by separator.
func fromKubernetes(in Input, resource, separator string) provider {
	objects, failures := map[string]map[string]string{}, map[string]error{}
	return func(name, key string) (string, error) {
		if objects[name] == nil && failures[name] == nil {
			objects[name], failures[name] = getObject(in, resource, name)
		}
		if err := failures[name]; err != nil {
			return "", fmt.Errorf("%s %s: %w", resource, name, err)
		}
		var values []string
		for _, have := range slices.Sorted(maps.Keys(objects[name])) {
			if matches, _ := path.Match(key, have); matches {
				values = append(values, objects[name][have])
			}
		}
		if values == nil {
			return "", fmt.Errorf("%s %s has no key %q", resource, name, key)
		}
		return strings.Join(values, separator), nil
	}
}

// getObject returns the data of a Secret or a ConfigMap, as the pod's service account sees it.
func getObject(in Input, resource, name string) (map[string]string, error) {
	parts := objectName.FindStringSubmatch(name)
	if parts == nil {
		return nil, errors.New("want ${PROVIDER:NAMESPACE/NAME:KEY}")
	}
	account := map[string]string{}
	for _, file := range []string{"token", "ca.crt", "namespace"} {
		text, err := textfile.Read(filepath.Join(in.Root, serviceAccountDir, file), fileBytesMax)
		if err != nil || in.Environ["KUBERNETES_SERVICE_HOST"] == "" {
			return nil, errors.New("this provider asks Kubernetes' API, so it works only in a pod with a service account")
		}
		account[file] = strings.TrimSpace(string(text))
	}
	if parts[1] == "" {
		parts[1] = account["namespace"]
	}
	server := net.JoinHostPort(in.Environ["KUBERNETES_SERVICE_HOST"], in.Environ["KUBERNETES_SERVICE_PORT"])
	request, err := http.NewRequest(http.MethodGet, "https://"+path.Join(server, "api/v1/namespaces", parts[1], resource, parts[2]), nil)
	if err != nil {
		return nil, err
	}
	request.Header.Set("Authorization", "Bearer "+account["token"])
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(account["ca.crt"]))
	client := http.Client{Timeout: kubernetesTimeout, Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, DisableKeepAlives: true}}
	response, err := client.Do(request)
	if err != nil {
		return nil, err
	}
	defer func() { _ = response.Body.Close() }()
	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("the API server answers %s; it must exist, and the pod's service account must be allowed to get it", response.Status)
	}
	body := json.NewDecoder(io.LimitReader(response.Body, objectBytesMax))
	if resource == "configmaps" {
		var object struct{ Data map[string]string }
		err := body.Decode(&object)
		return object.Data, err
	}
	var object struct{ Data map[string][]byte }
	err = body.Decode(&object)
	data := map[string]string{}
	for key, value := range object.Data {
		data[key] = string(value)
	}
	return data, err
}
