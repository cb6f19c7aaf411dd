package httpauth

import (
	"context"
	"net/http"
)

type forwardedKey struct{}

// Forwarded marks a request whose caller another node of the cluster has identified.
func Forwarded(r *http.Request, c Caller) *http.Request {
	return r.WithContext(context.WithValue(r.Context(), forwardedKey{}, c))
}

// ForwardedCaller returns what Forwarded was given.
func ForwardedCaller(r *http.Request) (Caller, bool) {
	c, ok := r.Context().Value(forwardedKey{}).(Caller)
	return c, ok
}
