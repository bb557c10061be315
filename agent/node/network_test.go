package node

import (
	"testing"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/cluster"
)

func TestWhichMachinesKeepTheirTailnetIdentity(t *testing.T) {
	gpu, server := []cluster.Role{cluster.GPU}, []cluster.Role{cluster.Queue, cluster.GPU}
	for _, tc := range []struct {
		name  string
		cfg   config.Config
		keeps bool
	}{
		{"GPU machine with a sign-in link", config.Config{Roles: gpu}, true},
		{"GPU machine with an auth key", config.Config{Roles: gpu, AuthKey: "key"}, true},
		{"GPU machine with a client secret", config.Config{Roles: gpu, ClientSecret: "secret"}, false},
		{"GPU machine with both", config.Config{Roles: gpu, AuthKey: "key", ClientSecret: "secret"}, true},
		{"container with a sign-in link", config.Config{Roles: gpu, ProbeListen: ":8080"}, false},
		{"container with an auth key", config.Config{Roles: gpu, ProbeListen: ":8080", AuthKey: "key"}, false},
		{"server with a sign-in link", config.Config{Roles: server}, true},
		{"server with a client secret", config.Config{Roles: server, ClientSecret: "secret"}, true},
		{"server with a probe", config.Config{Roles: server, ProbeListen: ":8080"}, true},
	} {
		if keeps := !ephemeral(&tc.cfg); keeps != tc.keeps {
			t.Errorf("%s: keeps its identity = %t, want %t", tc.name, keeps, tc.keeps)
		}
	}
}
