// Runs benchmark rows through etcd's own client. ExternalClientDriver.cs describes the arguments and the protocol.
package main

import (
	"bufio"
	"context"
	"fmt"
	"log"
	"math/rand"
	"os"
	"sort"
	"strconv"
	"strings"
	"sync"
	"time"

	"go.etcd.io/etcd/clientv3"
	"go.etcd.io/etcd/clientv3/concurrency"
)

func main() {
	count, err := strconv.Atoi(os.Args[2])
	check(err)
	sessions := make([]*concurrency.Session, count)
	for i := range sessions {
		client, err := clientv3.New(clientv3.Config{Endpoints: strings.Split(os.Args[1], ",")})
		check(err)
		sessions[i], err = concurrency.NewSession(client)
		check(err)
	}
	fmt.Println("ready")
	for input := bufio.NewScanner(os.Stdin); input.Scan(); {
		var row string
		var workers, clients, valueBytes, milliseconds int
		_, err := fmt.Sscan(input.Text(), &row, &workers, &clients, &valueBytes, &milliseconds)
		check(err)
		operations := make([]func() error, workers)
		for worker := range operations {
			operations[worker] = operation(row, worker, sessions[worker%clients], valueBytes)
		}
		measure(operations, time.Duration(milliseconds)*time.Millisecond)
	}
}

func operation(row string, worker int, session *concurrency.Session, valueBytes int) func() error {
	if row == "lock-contended" {
		worker = 0
	}
	name := fmt.Sprintf("go/%s/%d", row, worker)
	if strings.HasPrefix(row, "put") {
		value := make([]byte, valueBytes)
		random := rand.New(rand.NewSource(time.Now().UnixNano()))
		return func() error {
			random.Read(value)
			_, err := session.Client().Put(context.Background(), name, string(value))
			return err
		}
	}
	mutex := concurrency.NewMutex(session, name)
	return func() error {
		if err := mutex.Lock(context.Background()); err != nil {
			return err
		}
		return mutex.Unlock(context.Background())
	}
}

func measure(operations []func() error, duration time.Duration) {
	var running sync.WaitGroup
	var results sync.Mutex
	var latencies []float64
	failed := 0
	start := time.Now()
	for _, run := range operations {
		running.Add(1)
		go func(run func() error) {
			defer running.Done()
			for time.Since(start) < duration {
				began := time.Now()
				err := run()
				latency := time.Since(began).Seconds() * 1000
				results.Lock()
				if err == nil {
					latencies = append(latencies, latency)
				} else {
					failed++
				}
				results.Unlock()
			}
		}(run)
	}
	running.Wait()
	seconds := time.Since(start).Seconds()
	if len(latencies) == 0 {
		log.Fatal("No operation succeeded.")
	}
	sort.Float64s(latencies)
	quantile := func(q float64) float64 { return latencies[int(q*float64(len(latencies)))] }
	fmt.Println(len(latencies), failed, seconds, quantile(0.5), quantile(0.99), quantile(0.999))
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
