package session

import (
	"bufio"
	"cmp"
	"context"
	"strings"

	"golang.org/x/term"
)

// Question is a question of a command that writes files. A flag with the same meaning answers it too.
// T collects the answers.
type Question[T any] struct {
	// Ask is empty if there is only the flag.
	Flag, Help, Ask string
	// Propose returns the likely answer. It is nil if there is none.
	Propose func(*T) string
	// Required means that the proposal is only taken if a person accepts it.
	Required bool
	// Explain returns lines that a person needs to answer. It may be nil.
	Explain func(*T) []string
	// Set checks an answer and notes it.
	Set func(answers *T, answer string) error
	// SetSecret is used instead of set if a person types the answer, which is then not shown. It is nil
	// if the answer is not secret.
	SetSecret func(answers *T, secret string) error
	// Known returns true if the question need not be asked. Its flag still counts. It may be nil.
	Known func(*T) bool
}

// AskUntilSet repeats a question until the answer is possible.
func (q Question[T]) AskUntilSet(ctx context.Context, a *App, answers *T, proposed string, lines *bufio.Reader) error {
	set := q.Set
	if q.SetSecret != nil {
		set = q.SetSecret
	}
	if q.Explain != nil {
		for _, line := range q.Explain(answers) {
			Say(a.ErrOut, "%s\n", line)
		}
	}
	for {
		answer, err := a.Ask(ctx, q.Ask, q.SetSecret != nil, proposed, lines)
		if err != nil {
			return err
		}
		if err = set(answers, cmp.Or(answer, proposed)); err == nil {
			return nil
		}
		Say(a.ErrOut, "  %v\n", err)
	}
}

// Ask prints a question and waits for the answer.
func (a *App) Ask(ctx context.Context, text string, hidden bool, proposed string, lines *bufio.Reader) (string, error) {
	if terminal := TerminalOf(a.In); hidden && terminal != nil {
		// After Ctrl-C, nobody waits for the read that would switch the echo on again.
		if state, err := term.GetState(int(terminal.Fd())); err == nil {
			defer func() { _ = term.Restore(int(terminal.Fd()), state) }()
		}
	}
	Say(a.ErrOut, "%s", text)
	if proposed != "" {
		Say(a.ErrOut, " [%s]", proposed)
	}
	Say(a.ErrOut, " ")
	type reply struct {
		text string
		err  error
	}
	answered := make(chan reply, 1)
	go func() { // a read cannot be interrupted, so the command does not wait for it to end
		if terminal := TerminalOf(a.In); hidden && terminal != nil {
			secret, err := term.ReadPassword(int(terminal.Fd()))
			Say(a.ErrOut, "\n")
			answered <- reply{string(secret), err}
			return
		}
		line, err := lines.ReadString('\n')
		answered <- reply{strings.TrimSpace(line), err}
	}()
	select {
	case r := <-answered:
		if r.err != nil {
			return "", ExitWith(ExitInterrupted, "no answer: nothing was written")
		}
		return r.text, nil
	case <-ctx.Done():
		return "", ExitWith(ExitInterrupted, "interrupted: nothing was written")
	}
}

// AskYes waits for the answer to a question that is already on the screen. It returns an error unless
// the answer is "yes".
func (a *App) AskYes(ctx context.Context) error {
	answer := make(chan string, 1)
	go func() { // reading cannot be interrupted, but after Ctrl-C the caller must still clean up
		line, _ := bufio.NewReader(a.In).ReadString('\n')
		answer <- strings.TrimSpace(line)
	}()
	select {
	case line := <-answer:
		if line == "yes" {
			return nil
		}
		return ExitWith(ExitRefused, "not confirmed: nothing was touched")
	case <-ctx.Done():
		return ErrInterruptedEarly
	}
}
