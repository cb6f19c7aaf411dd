package schema

import (
	"context"
	"net/http"
	"slices"
)

// maxVersions is how many versions of a subject Versions returns.
const maxVersions = 100

// Versions returns the versions of the subject that a value's schema belongs to, oldest first.
func (d *Decoder) Versions(ctx context.Context, topic string, data, header []byte) (all []Schema, _ error) {
	id, _, ok := Split(data, header)
	if d == nil || !ok {
		return nil, nil
	}
	subjects, err := d.client.subjectsOf(ctx, id)
	if len(subjects) == 0 {
		return nil, outageOf(err)
	}
	subject := subjects[max(0, slices.Index(subjects, topic+"-value"))]
	numbers, err := call[[]int](ctx, d.client, http.MethodGet, subjectPath(subject)+"/versions?deleted=true", nil)
	for _, n := range numbers[max(0, len(numbers)-maxVersions):] {
		v, err := d.client.Version(ctx, subject, n)
		if err != nil {
			return nil, outageOf(err)
		}
		if s, err := d.Schema(ctx, ID{Number: v.ID}); err == nil {
			all = append(all, s)
		} else if Retryable(err) {
			return nil, err
		}
	}
	return all, outageOf(err)
}

func outageOf(err error) error {
	if Retryable(err) && err != ErrNoRegistry {
		return err
	}
	return nil
}
