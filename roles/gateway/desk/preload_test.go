package desk_test

import (
	"strings"
	"testing"

	"github.com/ahelme/comfyume/roles/gateway/desk"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/handlertest"
)

func TestPreloadsNameThePagesFilm(t *testing.T) {
	body := handlertest.NewRequest(t, "ann", "GET /workshop/film?film=a%22b", "").Serve(desk.Page("film", nil), 200)
	for _, want := range []string{`href="takes?shots=used&amp;delta=&amp;film=a%22b"`, `href="queue?film=a%22b"`} {
		if !strings.Contains(body, want) {
			t.Errorf("the page lacks %s", want)
		}
	}
}
