package screen

import (
	"fmt"
	"io"
	"strings"
)

// Card is a sign-in card on paper: how to come in, with the code's link written out. A
// password that stays is not known.
func Card(out io.Writer, title, user, password, link string) {
	card(out, title, user, user, password, link)
}

// AssistantCard is a Card with the dashboard's address, because assistants have no workspace.
func AssistantCard(out io.Writer, title, user, password, link string) {
	card(out, title, "admin", user, password, link)
}

func card(out io.Writer, title, home, user, password, link string) {
	door, _, _ := strings.Cut(link, "/s/")
	if password == "" {
		password = "(unchanged)"
	}
	fmt.Fprintf(out, "%s\n  open      %s\n  or        %s/%s/\n  username  %s\n  password  %s\n\n", title, link, door, home, user, password)
}
