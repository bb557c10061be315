package screen

import (
	"fmt"
	"io"
	"strings"
)

// Card is a sign-in card on paper: how to come in, with the code's link written out. A
// password that stays is not known.
func Card(out io.Writer, title, user, password, link string) {
	door, _, _ := strings.Cut(link, "/s/")
	if password == "" {
		password = "(unchanged)"
	}
	fmt.Fprintf(out, "%s\n  open      %s\n  or        %s/%s/\n  username  %s\n  password  %s\n\n", title, link, door, user, user, password)
}
