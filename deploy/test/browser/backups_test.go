//go:build browser

package browser_test

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/roles/backup/s3test"
)

func TestBackupsCardLeadsFromKitToRestoreTest(t *testing.T) {
	t.Parallel()
	account := (&s3test.Account{EU: true}).Start(t)
	board := instructor(t, start(t, usual))
	downloads := board.SaveDownloads()
	board.Screen(1280, 900, false)
	board.Text(`location.hash = "connections"`)
	board.When(`[...document.querySelectorAll("[data-connection=backups] button")].find((b) => b.innerText.trim() === "Connect" && !b.click())`)
	wait(board, "dialog[open] [name=address]")
	board.WaitText("aren't encrypted, and are never deleted")
	for name, value := range map[string]string{"address": account.Address(false) + "/films", "key_id": account.KeyID, "secret": account.Secret} {
		board.Text(fmt.Sprintf(`document.querySelector("dialog [name=%s]").value = %q`, name, value))
	}
	look(t, board, "backups-form")
	confirm(t, board)
	board.WaitText("Not backing up yet")
	board.WaitText("Backups will start once")
	look(t, board, "backups-need-kit")

	press(board, "Download recovery kit")
	wait(board, "dialog[open] [data-yes]")
	confirm(t, board)
	awaitKit := func() (kit []byte) {
		e2e.Until(t, 2*time.Minute, "the kit is saved", func() bool {
			if paths, _ := filepath.Glob(filepath.Join(downloads, "comfyume-recovery-kit-*.env")); len(paths) == 1 {
				kit, _ = os.ReadFile(paths[0]) // It is read again if it is still empty.
				return len(kit) > 0 && os.Remove(paths[0]) == nil
			}
			return false
		})
		return kit
	}
	kit := awaitKit()

	choose := func(content string) {
		board.Text(fmt.Sprintf(`{ const chosen = new DataTransfer(); chosen.items.add(new File([%q], "kit.env")); document.querySelector("dialog [name=kit]").files = chosen.files; "" }`, content))
	}
	press(board, "Test a restore")
	wait(board, "dialog[open] [name=kit]")
	choose("notes")
	board.ClickOn("dialog [data-yes]", 1)
	board.WaitText("This file isn't a recovery kit")
	look(t, board, "backups-wrong-kit")
	choose(string(kit))
	confirm(t, board)
	board.WaitText("Your recovery kit works")
	board.WaitText("Last passed")
	press(board, "Back up now")
	board.WaitText("Backup complete")
	look(t, board, "backups-tested")

	board.Screen(390, 844, false)
	look(t, board, "backups-phone")
	pressOnCard(board, "backups", "Create a new kit")
	wait(board, "dialog[open] [name=secret]")
	look(t, board, "backups-new-kit")

	// A warning that comes with a kit stays on the page after the dialog has closed.
	board.Text(`{ const send = fetch; window.fetch = async (...request) => { const reply = await send(...request); return reply.url.endsWith("/backups/kit") ? Response.json({ ...await reply.json(), warning: "Keep this recovery kit" }) : reply; }; "" }`)
	board.Text(fmt.Sprintf(`document.querySelector("dialog [name=secret]").value = %q`, account.Secret))
	confirm(t, board)
	wait(board, "#toasts [data-tone=bad]")
	board.WaitText("Keep this recovery kit")
	awaitKit()
}
