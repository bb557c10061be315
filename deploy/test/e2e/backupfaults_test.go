//go:build e2e

package e2e_test

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/roles/backup/s3test"
)

func TestBackupCommandsTellConnectionFaultsFromDamage(t *testing.T) {
	t.Parallel()
	r2 := &s3test.R2{}
	server := httptest.NewServer(r2)
	t.Cleanup(server.Close)
	k := keeping{spec: "s3:" + server.URL + "/films", env: []string{"R2_ACCESS_KEY_ID=id", "R2_SECRET_ACCESS_KEY=secret"}}
	a := k.start(t)
	kit := "--env-file=" + k.kit(t, a)
	work(t, a.Client("user001"))

	// The first request for each thing loses its response.
	dropFirst := func() {
		seen := map[string]bool{}
		r2.Inject(func(r *http.Request) s3test.Fault {
			request := r.Method + r.URL.String()
			if seen[request] {
				return s3test.NoFault
			}
			seen[request] = true
			return s3test.DropResponse
		})
	}
	for _, args := range [][]string{{"run"}, {"verify"}, {"drill", kit}} {
		dropFirst()
		does(t, a, append([]string{"backup"}, args...)...)
	}

	r2.Inject(func(r *http.Request) s3test.Fault {
		if strings.Contains(r.URL.Path, "/tables/") {
			return s3test.Unauthorized
		}
		return s3test.NoFault
	})
	for _, args := range [][]string{{"verify"}, {"drill", kit}} {
		out, err := cli(t, a, append([]string{"backup"}, args...)...)
		if err == nil || !strings.Contains(out, "R2_ACCESS_KEY_ID") || strings.Contains(out, "mismatched") {
			t.Errorf("backup %s with rejected keys: %v\n%s", args[0], err, out)
		}
	}

	dropFirst()
	r2.Corrupt(r2.Keys("blobs/")[0])
	if out, err := cli(t, a, "backup", "verify"); err == nil || !strings.Contains(out, "1 file is corrupt") {
		t.Errorf("backup verify with real damage: %v\n%s", err, out)
	}
}
