package main

import (
	"fmt"
	"path/filepath"

	"github.com/alecthomas/kong"
	kongcompletion "github.com/jotaen/kong-completion"
	"github.com/posener/complete"
)

// completionCommand prints the code that enables tab completion in a shell.
type completionCommand struct{ kongcompletion.Completion }

// Help replaces the library's description.
func (*completionCommand) Help() string {
	return "Prints a line to add to your shell's startup file. If you don't name a shell, your login shell is used."
}

// completing reports whether a shell is asking for tab completions. Shells put the line in
// COMP_LINE; bash also passes the program's name, the current word and the previous word, while zsh
// and fish pass nothing. Checking the arguments keeps a stray COMP_LINE from replacing a real command.
func completing(t *terminal) bool {
	if t.getenv("COMP_LINE") == "" {
		return false
	}
	return len(t.args) == 0 || len(t.args) == 3 && filepath.Base(t.args[0]) == program
}

// printCompletions prints the candidates for COMP_LINE, one per line.
func printCompletions(parser *kong.Kong) error {
	root, err := kongcompletion.Command(parser, kongcompletion.WithPredictor("file", complete.PredictFiles("*")))
	if err != nil {
		return fmt.Errorf("could not prepare tab completion: %w", err)
	}
	// The default command's flags are valid as long as no other command has been typed.
	root.Flags = root.Sub[parser.Model.DefaultCmd.Name].GlobalFlags
	completer := complete.New(program, root)
	completer.Out = parser.Stdout
	completer.Complete()
	return nil
}
