package service

import (
	"html"
	"path/filepath"
	"strings"

	"github.com/ahelme/comfyume/agent/config"
)

// Label is the job's name at launchd.
const Label = "net.comfyume.agent"

// launchdThrottleSeconds is the least time between two starts, so that a job which cannot start
// retries once a minute.
const launchdThrottleSeconds = 60

// launchdPath adds Homebrew's folders to launchd's default, so that the agent finds ffmpeg.
const launchdPath = "/usr/bin:/bin:/usr/sbin:/sbin:/opt/homebrew/bin:/usr/local/bin"

// LaunchdLog returns the file that the job logs to. The agent rotates it, because launchd doesn't.
func LaunchdLog(home string) string { return filepath.Join(home, "Library", "Logs", "comfyume.log") }

// Launchd writes the property list of a job that runs while its user is signed in, and logs into the
// folder Library/Logs of their home. launchd reads no file of secrets: the agent does, with --env-file.
func Launchd(v *config.Values, binary, home string) (Written, error) {
	c, err := v.Config()
	if err != nil {
		return Written{}, err
	}
	w := unitWriter{c: &c, v: v, binary: binary, user: "you"}
	w.line(`<?xml version="1.0" encoding="UTF-8"?>`+"\n"+`<plist version="1.0"><dict>`+"\n<key>Label</key><string>%s</string>\n<key>ProgramArguments</key><array>", Label)
	for _, word := range w.arguments() {
		w.line("  <string>%s</string>", html.EscapeString(word))
	}
	w.line("</array>\n<key>RunAtLoad</key><true/>\n<key>KeepAlive</key><dict><key>SuccessfulExit</key><false/></dict>")
	w.line("<key>EnvironmentVariables</key><dict><key>PATH</key><string>%s</string></dict>", launchdPath)
	w.line("<key>ProcessType</key><string>Interactive</string>") // Otherwise launchd throttles its CPU and disk.
	w.line("<key>ThrottleInterval</key><integer>%d</integer>", launchdThrottleSeconds)
	w.line("<key>ExitTimeOut</key><integer>%.0f</integer>", (c.Grace + stopSlack).Seconds())
	for _, key := range []string{"StandardOutPath", "StandardErrorPath"} {
		w.line("<key>%s</key><string>%s</string>", key, html.EscapeString(LaunchdLog(home)))
	}
	w.line("</dict></plist>")
	w.secrets()
	for i, note := range w.notes {
		w.notes[i] = strings.Replace(note, SecretsFile, "a file passed to --env-file", 1)
	}
	return Written{Text: w.text.String(), Notes: w.notes}, nil
}
