package invite

import (
	"context"
	"maps"
	"strings"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/cure"
)

// RentedScript returns the setup script for an x86 machine that the workshop is about to rent. It
// fails if the machine could not join. With checkOnly, the script has no auth key.
func (d *Desk) RentedScript(ctx context.Context, hostname, nfs string, flags map[string]string, checkOnly bool) (string, error) {
	wish := Wish{TTL: "1h", NFS: nfs, Settings: map[string]string{}}
	maps.Copy(wish.Settings, flags)
	wish.Settings["hostname"] = hostname

	s := script{NFS: strings.TrimSpace(nfs)}
	if err := s.set(wish.Settings); err != nil {
		return "", err
	}
	if err := d.checkJoinable(ctx, &s); err != nil {
		return "", err
	}
	if checkOnly {
		return s.text()
	}
	invitation, err := d.invite(ctx, wish)
	return invitation.Script, err
}

// checkJoinable fills in the gateway's offer, and returns why an x86 machine could not join.
func (d *Desk) checkJoinable(ctx context.Context, s *script) error {
	if d.Config.Dev {
		_, err := d.check("")
		return err
	}
	if _, err := d.Node.Reach.Peers(ctx); err != nil {
		return err
	}
	if err := d.Node.AtGateway(ctx, verbOffer, struct{}{}, &s.offer); err != nil {
		return err
	}
	if d.Config.Network != config.NetLoopback {
		if s.Digests["x86_64"] == "" {
			return cluster.Errorf(cluster.Conflict, "The gateway has no agent binary for x86 machines. %s", cure.OtherBinary.Say())
		}
		if d.clientSecret() == "" {
			_, err := d.mint(ctx, 0) // explains what is missing
			return err
		}
	}
	return nil
}
