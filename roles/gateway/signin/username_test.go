package signin_test

import (
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/roles/gateway/signin"
)

func TestUsernameIgnoresCase(t *testing.T) {
	table := people.Restore(people.Snapshot{Rows: []people.Person{{Name: "user001"}, {Name: "Mara"}, {Name: "kim"}, {Name: "Kim"}}})
	for typed, want := range map[cluster.User]cluster.User{
		"User001": "user001", "mara": "Mara", "ADMIN": "admin", "kim": "kim", "Kim": "Kim", "KIM": "KIM", "Nobody": "Nobody", "": "",
	} {
		if got := signin.Username(table, "admin", typed); got != want {
			t.Errorf("%q means %q, want %q", typed, got, want)
		}
	}
}
