package main

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/ahelme/comfyume/agent/admin"
	"github.com/ahelme/comfyume/agent/comfyume-agent/people"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/cluster/written"
	"github.com/ahelme/comfyume/ui/screen"
	"golang.org/x/term"
)

type userCommands struct {
	Ls userList `cmd:"" help:"List users."`
	people.Commands
	Passwd  userPasswd  `cmd:"" help:"Set a participant's or the instructor's password from standard input. If the input is empty, generate a password and print it once."`
	Disable userDisable `cmd:"" aliases:"block" help:"Block a user from signing in. Their work is kept."`
	Link    userLink    `cmd:"" help:"Create a single-use sign-in link that works at any gateway."`
	Token   userToken   `cmd:"" help:"Create, list or revoke a user's API tokens."`
	Signout userSignout `cmd:"" help:"Sign a user out of all browsers and revoke their sign-in links and API tokens. Their password still works."`

	Assistant people.Assistants `cmd:"" help:"Manage assistants, who can run the class from the dashboard but cannot rent GPUs or delete work."`
}

type userList struct{}

func (*userList) Run(ctx context.Context, c *client) error {
	var list admin.UserList
	if err := c.get(ctx, "/api/users", nil, &list); err != nil {
		return err
	}
	return c.show(list, func(w io.Writer) {
		fmt.Fprintln(w, "USER\tNAME\tSTATE\tRUNNING\tWAITING\tSTORAGE\tLAST ERROR")
		for _, p := range list.Users {
			state := "offline"
			switch {
			case p.Disabled:
				state = "blocked"
			case p.Online > 0:
				state = "online"
			}
			fmt.Fprintf(w, "%s\t%s\t%s\t%d\t%d\t%s\t%s\n", p.Name, screen.Called(p), state, p.Running, p.Waiting, screen.Files(p), screen.Dash(p.Error))
		}
	})
}

type userPasswd struct {
	Name string `arg:"" name:"username" help:"Username."`
}

func (u *userPasswd) Run(ctx context.Context, c *client) error {
	password, err := readPassword(c.terminal, u.Name)
	if err != nil {
		return err
	}
	var made status.NewUser
	if err := c.post(ctx, person(u.Name, "password"), nil, status.NewUser{Password: password}, &made); err != nil {
		return err
	}
	if made.Password != "" || c.json {
		return c.told(made, "%s:%s", made.Name, made.Password)
	}
	fmt.Fprintf(c.err, "changed the password for %s\n", u.Name)
	return nil
}

// readPassword takes one line; a terminal is asked without echo.
func readPassword(t *terminal, name string) (string, error) {
	if f, ok := t.in.(*os.File); ok && term.IsTerminal(int(f.Fd())) {
		fmt.Fprintf(t.err, "New password for %s (leave empty to generate one): ", name)
		b, err := term.ReadPassword(int(f.Fd()))
		fmt.Fprintln(t.err)
		if err != nil {
			return "", fmt.Errorf("could not read the password: %w", err)
		}
		return string(b), nil
	}
	line, err := bufio.NewReader(t.in).ReadBytes('\n')
	if err == nil && len(line)%2 == 1 && bytes.IndexByte(line, 0) >= 0 {
		line = append(line, 0) // the second half of a line feed in little-endian UTF-16
	}
	if err != nil && !errors.Is(err, io.EOF) {
		return "", fmt.Errorf("could not read the password: %w", err)
	}
	text, err := written.Secret(line)
	if err != nil {
		return "", fmt.Errorf("could not read the password: %s", cluster.MessageOf(err))
	}
	return strings.TrimRight(text, "\n"), nil
}

type userDisable struct {
	Name cluster.User `arg:"" name:"username" help:"Username."`
	Undo bool         `help:"Unblock the user."`
}

func (u *userDisable) Run(ctx context.Context, c *client) error {
	verb, word := status.DisablePerson, "blocked"
	if u.Undo {
		verb, word = status.EnablePerson, "unblocked"
	}
	return c.done(ctx, status.Action{Verb: verb, User: u.Name}, map[string]any{"name": u.Name, "disabled": !u.Undo}, "%s is %s", u.Name, word)
}
