// Command app is the application that runs in the lab's pods, and its client.
//
//	app serve DELAY          answers HTTP requests after DELAY
//	app request SERVICE...   keeps asking these Services and cluster DNS, and logs each result
//	app commit TABLE         keeps inserting rows with psql, and logs each result
package main

import (
	"context"
	"errors"
	"log"
	"net/http"
	"os"
	"os/signal"
	"syscall"
	"time"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	err := run(ctx, os.Args[1:])
	stop()
	if err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context, args []string) error {
	if len(args) < 2 {
		return errors.New("usage: app serve DELAY, app request SERVICE, or app commit TABLE")
	}
	switch args[0] {
	case "request":
		return requestAll(ctx, args[1:])
	case "commit":
		return commitRows(ctx, args[1])
	}
	delay, err := time.ParseDuration(args[1])
	if err != nil {
		return err
	}
	return serve(ctx, delay)
}

// lameDuck is how long the server goes on after SIGTERM, until every kube-proxy has removed its endpoint. CoreDNS takes as long.
const lameDuck = 5 * time.Second

func serve(ctx context.Context, delay time.Duration) error {
	if _, err := os.Stat("/data/broken"); err == nil {
		return errors.New("the node has no driver for the volume")
	}
	if !sleep(ctx, delay) {
		return nil
	}
	answer := http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})
	server := &http.Server{Addr: ":8080", Handler: answer, ReadHeaderTimeout: time.Minute}
	failed := make(chan error, 1)
	go func() { failed <- server.ListenAndServe() }()
	select {
	case err := <-failed:
		return err
	case <-ctx.Done():
	}
	time.Sleep(lameDuck)
	return server.Shutdown(context.WithoutCancel(ctx))
}

// sleep reports false if ctx ends first.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}
