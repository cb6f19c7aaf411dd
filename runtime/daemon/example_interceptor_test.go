package daemon_test

import (
	"bytes"

	"github.com/sluicehq/sluice/runtime/component"
)

var upperKind = component.InterceptorKind(component.Kind{Name: "upper"},
	func(component.Settings, component.InterceptorEnv) (component.Interceptor, error) {
		return upperCase{}, nil
	})

type upperCase struct{}

func (upperCase) Intercept(batch *component.Slab) error {
	for i := range batch.Len() {
		batch.SetBody(i, bytes.ToUpper(batch.Body(i)))
	}
	return nil
}
