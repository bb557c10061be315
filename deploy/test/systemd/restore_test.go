//go:build linux && real

package systemd_test

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/deploy/test/systemd"
)

// A server is lost twice, and replaced with the commands of backup.md: first with an automatic
// certificate, and then with certbot's. The GPU machine survives.
func TestSystemdReplaceLostServer(t *testing.T) {
	systemd.Run(t, systemd.Options{LetsEncrypt: true}, func(n *systemd.Network) {
		n.PublishRelease(t)
		w := newWorkshop(t, n)
		server, p := w.server, w.participant
		password := server.Run(t, "comfyume-agent user card user001 --json | jq -r '.cards[0].password'")
		p.client = &e2e.Client{Base: systemd.URL + "/user001", User: "user001", Pass: password}
		server.Run(t, "comfyume-agent install --reset --roles=gateway,queue --node-docs=false --acme-accept-terms --domain="+systemd.Domain)
		kit := connectBackupFolder(t, server)
		commands := slices.DeleteFunc(readGuide(t, "backup.md"), func(c guideCommand) bool { return c.section != "Replace a lost server" })
		if len(commands) != 7 {
			t.Fatalf("the section's commands are %v, want cp, restore, install and four for certbot", commands)
		}
		install := commands[2].text
		workAndBackUp := func() {
			p.save()
			if p.lastError != nil {
				t.Fatal(p.lastError)
			}
			awaitJob(t, p.client, p.submit(t, 0))
			server.Run(t, "comfyume-agent backup run && comfyume-agent backup verify")
		}

		workAndBackUp()
		for _, automatic := range []bool{true, false} {
			disk := server.Run(t, "tar -cz /mnt/backup | base64")
			server.Lose(t)
			server = n.NewMachine(t, "replacement", systemd.MachineOptions{Public: true})
			server.Run(t, deploymentScript(t, fromRelease)+" binaries")
			server.WriteFile(t, "kit.env", kit, 0o600)
			server.WriteFile(t, "disk", disk, 0o600)
			server.Run(t, "base64 -d disk | tar -xz --no-same-owner -C /")
			server.Run(t, commands[0].text)
			if said := server.Run(t, commands[1].text); !strings.Contains(said, install) || strings.Contains(said, "won't be renewed") == automatic {
				t.Errorf("the restore said:\n%s", said)
			}
			refusal := server.Try(install).Output
			advice := regexp.MustCompile(`try again: (.+)`).FindStringSubmatch(refusal)
			if advice == nil {
				t.Fatalf("install gave no command for the backup folder:\n%s", refusal)
			}
			t.Log(refusal, server.Run(t, `sudo() { "$@"; }; `+advice[1]+"; "+install+" 2>&1; rm kit.env"))
			p.audit(t)

			if automatic {
				server.Run(t, "grep -e --acme-accept-terms /etc/systemd/system/comfyume.service && ! grep -e --tls-cert /etc/systemd/system/comfyume.service")
			}
			for _, c := range commands[3:] {
				server.Run(t, c.text)
			}
			checkRenewal(t, server)
			server.PowerOff(t)
			server.Boot(t)
			systemd.Until(t, patience, "the server is ready", systemd.Ready)
			workAndBackUp()
		}
		checked, lost := p.audit(t)
		systemd.Report("replace_lost_server checked=%d lost=%d", checked, lost)
	})
}

// connectBackupFolder sets up backups to /mnt/backup as the dashboard does, and returns the recovery kit.
func connectBackupFolder(t *testing.T, server *systemd.Machine) string {
	t.Helper()
	server.Run(t, "comfyume-agent install --backup-folder=/mnt/backup")
	admin := &e2e.Client{Base: systemd.URL + "/admin/api", User: "admin", Pass: systemd.AdminPassword}
	systemd.Until(t, patience, "the folder is connected", func() error {
		_, err := request(admin, "POST", "/connections/save", `{"name": "backups", "values": {"type": "folder", "folder": "/mnt/backup"}}`, nil)
		return err
	})
	var reply struct{ Kit string }
	admin.JSON(t, "POST", "/backups/kit", "{}", &reply)
	return reply.Kit
}
