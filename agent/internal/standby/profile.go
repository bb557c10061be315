package standby

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/invite"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/folder"
	"github.com/ahelme/comfyume/cluster/peer"
)

const (
	verbProfile peer.Verb = "standby/profile"
	verbBinary  peer.Verb = "standby/binary"

	profileFile = "standby.json"
	notCopied   = "It hasn't finished copying the server's setup."
	runAgain    = "Select Add a standby, and run the new command on it."
)

// profile is the part of a server's setup that isn't replicated.
type profile struct {
	Version  string
	Settings map[string]string
	// Services names the connections that flags or the environment provide, without their values.
	Services []string
	// Binaries and TailnetClient, an OAuth client secret, let rented machines join.
	Binaries      map[string]string
	TailnetClient string
}

var serviceEffects = map[string]string{
	"verda":         "It couldn't rent or release GPUs, so rented ones would keep billing. The Verda keys are",
	"huggingface":   "It couldn't download gated models. The Hugging Face token is",
	"civitai":       "It couldn't download from Civitai. The API key is",
	"notifications": "It couldn't send notifications. Their address is",
	"backups":       "It couldn't use the backup bucket. The bucket is",
	"wake":          "It couldn't start serverless GPUs. Their address is",
}

func profileOf(cfg *config.Config) profile {
	p := profile{Version: cfg.Version, Settings: invite.StandbySettings(cfg), TailnetClient: string(cfg.ClientSecret)}
	given := map[string]bool{"verda": cfg.VerdaID != "", "huggingface": cfg.HFToken != "", "civitai": cfg.CivitaiToken != "", "notifications": len(cfg.NotifyTo) > 0, "wake": cfg.Wake != ""}
	for _, target := range cfg.BackupTo {
		given["backups"] = given["backups"] || target.Bucket()
	}
	p.Services = slices.DeleteFunc(slices.Sorted(maps.Keys(given)), func(name string) bool { return !given[name] })
	return p
}

func (s *Service) serveProfile(_ context.Context, who peer.Who, _ struct{}) (profile, error) {
	if !who.Believed(peer.OfTheTable) || !s.node.IsStandby(who.Node) {
		return profile{}, cluster.Errorf(cluster.Forbidden, "only a standby can copy this server's setup")
	}
	p := profileOf(s.cfg)
	p.Binaries = s.invites.Binaries.ForGPUs()
	return p, nil
}

func (s *Service) serveBinary(w http.ResponseWriter, r *http.Request, _ peer.Who) error {
	file, err := s.invites.Binaries.Open(r.URL.Query().Get("sha256"))
	if err != nil {
		return err
	}
	_, err = io.Copy(w, file)
	return errors.Join(err, file.Close())
}

// followServer keeps a copy of the main server's profile and binaries, which must survive a restart
// while that server is down.
func (s *Service) followServer(ctx context.Context) {
	for wait := time.Second; ; wait = min(2*wait, 30*time.Second) {
		s.applyProfile()
		if err := s.copyProfile(ctx); err != nil {
			s.cfg.Logger.Debug("could not copy the server's setup; will retry", "err", err)
		}
		s.applyProfile()
		if !pause(ctx, wait) {
			return
		}
	}
}

func (s *Service) copyProfile(ctx context.Context) error {
	server, p := s.mainServer(), profile{}
	if server == "" || s.node.TakenOver() { // A half-configured replacement must not disturb the class.
		return nil
	}
	if err := s.call(ctx, server, verbProfile, &p); err != nil {
		return err
	}
	for _, sum := range p.Binaries {
		if err := s.copyBinary(ctx, server, sum); err != nil {
			return err
		}
	}
	path := filepath.Join(s.cfg.StateDir, profileFile)
	raw, err := json.Marshal(p)
	if saved, _ := os.ReadFile(path); err != nil || bytes.Equal(saved, raw) {
		return err
	}
	return folder.Write(path, raw)
}

func (s *Service) copyBinary(ctx context.Context, server cluster.NodeID, sum string) error {
	if s.invites.Binaries.Has(sum) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, 20*time.Minute)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "?sha256="+sum, nil)
	if err != nil {
		return err
	}
	reply, err := s.node.Client.Do(server, verbBinary, req)
	if err != nil {
		return err
	}
	return errors.Join(s.invites.Binaries.Store(sum, reply.Body), reply.Body.Close())
}

func (s *Service) applyProfile() {
	var server profile
	lacks := []string{notCopied}
	if raw, err := os.ReadFile(filepath.Join(s.cfg.StateDir, profileFile)); err == nil && json.Unmarshal(raw, &server) == nil {
		maps.DeleteFunc(server.Binaries, func(_, sum string) bool { return !s.invites.Binaries.Has(sum) })
		s.invites.Inherit(config.Secret(server.TailnetClient), server.Binaries)
		own := profileOf(s.cfg)
		own.Binaries = s.invites.Binaries.ForGPUs()
		for _, saved := range s.node.Core.Machine.Connections() {
			own.Services = append(own.Services, saved.Name)
		}
		lacks = own.lacks(server)
	}
	if slices.ContainsFunc([]string{"ffmpeg", "ffprobe"}, func(name string) bool { _, err := exec.LookPath(name); return err != nil }) {
		lacks = append(lacks, "Participants couldn't continue from a frame or render a cut. Install ffmpeg on it.")
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.report.Lacks = lacks
}

// lacks says what a standby with this profile couldn't do in a server's place.
func (p profile) lacks(server profile) (out []string) {
	for _, name := range server.Services {
		if effect := serviceEffects[name]; effect != "" && !slices.Contains(p.Services, name) {
			out = append(out, effect+" only in the server's startup settings. Ask your administrator to set the same on the standby.")
		}
	}
	if p.Binaries["x86_64"] == "" {
		out = append(out, "It couldn't rent GPUs, because it has no agent for x86 machines. Ask your administrator to run the server's installer again.")
	}
	if p.Version != server.Version {
		out = append(out, fmt.Sprintf("It runs release %s, but the server runs %s. %s", p.Version, server.Version, runAgain))
	}
	differing := slices.DeleteFunc(slices.Sorted(maps.Keys(server.Settings)), func(name string) bool { return p.Settings[name] == server.Settings[name] })
	if len(differing) > 0 {
		out = append(out, fmt.Sprintf("These settings differ from the server's: %s. %s", strings.Join(differing, ", "), runAgain))
	}
	return out
}
