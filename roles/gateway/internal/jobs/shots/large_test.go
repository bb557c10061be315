package shots

import (
	"context"
	"hash/maphash"
	"io"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/roles/gateway/userdata"
)

func TestOnlyTheStartOfALargeWorkflowIsRead(t *testing.T) {
	rest := `"x":"` + strings.Repeat("x", maxParsedBytes) + `"}`
	for start, want := range map[string]string{`{"id":"a",`: "a", `{"nodes":[{"id":"b"}], "id": "a",`: "a", `{"id":7,`: "", `{`: "", `[`: "", `{}`: ""} {
		r := strings.NewReader(start + rest)
		source := userdata.Source{Size: r.Size(), Open: func(context.Context) (io.ReadCloser, error) { return io.NopCloser(r), nil }}
		o, err := readOutline(t.Context(), maphash.MakeSeed(), source)
		if read := r.Size() - int64(r.Len()); err != nil || o.id != want || read > idSearchBytes {
			t.Errorf("%s: id %q after %d bytes, %v; want %q", start, o.id, read, err, want)
		}
	}
}
