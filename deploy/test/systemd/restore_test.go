//go:build linux && real

package systemd_test

import (
	"strings"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/deploy/test/systemd"
)

// A server is lost three times, and replaced with the manual's commands: while its standby is asleep,
// after a mistaken fresh installation, and without the installer. The GPU machine survives.
func TestSystemdReplaceLostServer(t *testing.T) {
	section := func(page, title string, want int) (lines []string) {
		for _, c := range readGuide(t, page) {
			if c.section == title {
				lines = append(lines, strings.Replace(c.text, "comfyume-source/deploy/", "", 1))
			}
		}
		if len(lines) != want {
			t.Fatalf("the commands of %q are %v, want %d", title, lines, want)
		}
		return lines
	}
	systemd.Run(t, systemd.Options{LetsEncrypt: true}, func(n *systemd.Network) {
		replace, salvage := section("recovery.md", "Replace a lost server", 2), section("recovery.md", "Recover missing work", 1)
		manual := section("reference/server-edge-cases.md", "Recovery", 2)
		n.PublishRelease(t)
		w := newWorkshop(t, n)
		server, p := w.server, w.participant
		password := server.Run(t, "comfyume-agent user card user001 --json | jq -r '.cards[0].password'")
		p.client = &e2e.Client{Base: systemd.URL + "/user001", User: "user001", Pass: password}
		secret := "COMFYUME_TS_CLIENT_SECRET=" + n.Control.ClientSecret()
		standby := n.NewMachine(t, "standby", systemd.MachineOptions{})
		standby.CopyAgent(t)
		standby.Run(t, secret+" comfyume-agent install --roles=queue,backup --voter=never")
		kit := connectBackupFolder(t, server)
		work := func() {
			p.save()
			if p.lastError != nil {
				t.Fatal(p.lastError)
			}
			awaitJob(t, p.client, p.submit(t, 0))
		}
		var disk string
		workAndBackUp := func() {
			work()
			disk = server.Run(t, "comfyume-agent backup run >&2; comfyume-agent backup verify >&2; tar -cz /mnt/backup | base64")
		}
		lose := func(next string) {
			standby.Run(t, "systemctl stop comfyume")
			server.Lose(t)
			server = n.NewMachine(t, next, systemd.MachineOptions{Public: true})
			server.WriteFile(t, "kit.env", kit, 0o600)
			server.WriteFile(t, "disk", disk, 0o600)
			server.Run(t, "base64 -d disk | tar -xz --no-same-owner -C /; "+deploymentScript(t, fromRelease)+" --help")
		}
		expect := func(command string, code int, text string) {
			t.Helper()
			expectUpgradeOutput(t, server.Try(command), code, text)
		}

		workAndBackUp()
		lose("second")
		expect(replace[0], 2, "waiting for "+standby.NodeName())
		for _, command := range []string{"status", "doctor"} {
			if said := server.Try("comfyume-agent " + command).Output; !strings.Contains(said, standby.NodeName()) {
				t.Errorf("%s doesn't name the standby:\n%s", command, said)
			}
		}
		expect(replace[1], 0, "from the backup")
		server.Run(t, "! comfyume-agent doctor | grep 'comfyume-server .*not responding'")
		p.audit(t)
		expect(replace[0]+" --acme-accept-terms --tls-cert= --tls-key=", 0, "already has the workshop's data")
		standby.Run(t, "systemctl start --no-block comfyume")
		systemd.Until(t, patience, "the standby has rejoined", func() error { return standby.Try(salvage[0] + " | grep ARCHIVED").Err() })

		workAndBackUp()
		work()
		systemd.Until(t, patience, "the standby has every file", func() error {
			const list = "find /var/lib/comfyume/blobs -type f -printf '%f\\n' | grep -xE '[0-9a-f]{64}' | sort"
			return standby.Try("test -z \"$(" + list + " | comm -13 - <(echo " + systemd.Quote(server.Run(t, list)) + "))\"").Err()
		})
		lose("third")
		server.Run(t, secret+" ADMIN_PASSWORD=a-mistaken-password sh install.sh --form --acme-accept-terms --domain="+systemd.Domain)
		standby.Run(t, "systemctl start --no-block comfyume")
		systemd.Until(t, patience, "the standby is running", func() error { return standby.Try("comfyume-agent raft ls | grep second").Err() })
		expect(replace[0], 0, "from the copy on "+standby.NodeName())
		server.Run(t, "test -d /var/lib/comfyume/set-aside-*/raft")
		p.audit(t)

		workAndBackUp()
		lose("fourth")
		server.Run(t, "sh install.sh binaries; cp /usr/local/bin/comfyume-agent{-linux-amd64,}; useradd --system comfyume; chown -R comfyume /mnt/backup")
		expect(manual[0], 0, manual[1])
		server.Run(t, "timeout 120 sh -c 'until comfyume-agent node remove --yes "+standby.NodeName()+"; do sleep 1; done' &\n"+manual[1])
		server.PowerOff(t)
		server.Boot(t)
		systemd.Until(t, patience, "the server is ready", systemd.Ready)
		workAndBackUp()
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
