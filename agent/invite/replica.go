package invite

import (
	"context"
	_ "embed"
	"fmt"
	"maps"
	"slices"

	"github.com/ahelme/comfyume/cluster/operations"
)

const (
	// ReplicaKeyVariable is the environment variable that must hold a replica's auth key.
	ReplicaKeyVariable = "COMFYUME_TS_AUTHKEY"
	// ReplicaPort is where a replica answers health checks.
	ReplicaPort = 8000

	argumentLength = 250 // Verda refuses more than 253 characters.
	// joinArguments runs the packed script. It avoids "$(" and "$$", which Kubernetes rewrites.
	joinArguments = `source <(printf %s "$@" | base64 -d | gzip -d)`
)

//go:embed replica.sh
var replicaScript string

// ReplicaCommand returns the start command for a stock Debian image whose persistent disk is mounted
// at share. It fails if a replica could not join. The command holds no key, and changes only with
// the agent, the workshop's addresses or the arguments.
func (d *Desk) ReplicaCommand(ctx context.Context, share string, flags map[string]string) ([]string, error) {
	var s script
	if err := d.checkJoinable(ctx, &s); err != nil {
		return nil, err
	}
	s.OtherDoor = d.otherAddress(s.Door)
	if s.OtherDoor != "" && s.Door == d.Node.SpareAddress() { // A takeover must not change the command.
		s.Door, s.OtherDoor = s.OtherDoor, s.Door
	}
	settings := d.networkFlags()
	maps.Copy(settings, flags)
	delete(settings, "hostname") // Each replica needs its own.
	return s.replicaCommand(share, settings)
}

func (s *script) replicaCommand(share string, settings map[string]string) ([]string, error) {
	if err := s.set(settings, map[string]string{"share": share, "probe-listen": fmt.Sprint(":", ReplicaPort), "protect-key": "true"}); err != nil {
		return nil, err
	}
	s.NamePrefix = operations.ReplicaPrefix
	text, err := s.render(replicaScript)
	if err != nil {
		return nil, err
	}
	packed, err := pack(text)
	command := []string{"bash", "-c", joinArguments, "replica"}
	for part := range slices.Chunk([]byte(packed), argumentLength) {
		command = append(command, string(part))
	}
	return command, err
}
