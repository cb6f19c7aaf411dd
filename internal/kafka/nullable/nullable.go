// Package nullable converts the strings that may be null in Kafka's protocol and in JSON.
package nullable

// OrEmpty returns "" for null.
func OrEmpty(s *string) string {
	if s == nil {
		return ""
	}
	return *s
}

// UnlessEmpty returns null for "".
func UnlessEmpty(s string) *string {
	if s == "" {
		return nil
	}
	return &s
}
