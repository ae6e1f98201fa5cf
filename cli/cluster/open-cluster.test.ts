import { expect, test, vi } from "vitest";
import { FakeKubeClient } from "../../lib/kube/fake/client-fake.ts";
import { runCommand } from "../application.ts";
import { herald } from "../command-fake.ts";

test.each(["services", "doctor", "status -l a=b"])(
  "%s --watch warns while a login waits for more than 8 s",
  async (command) => {
    const client = new FakeKubeClient();
    const [list, probe] = [client.list.bind(client), client.probe.bind(client)];
    let login: PromiseWithResolvers<void> | undefined;
    const afterLogin = async <T>(call: () => Promise<T>): Promise<T> => {
      await login?.promise;
      return call();
    };
    vi.spyOn(client, "list").mockImplementation((...args) => afterLogin(() => list(...args)));
    vi.spyOn(client, "probe").mockImplementation((...args) => afterLogin(() => probe(...args)));

    const said: string[] = [];
    const saidBySecond = new Map<number, string>();
    const end = Promise.withResolvers<void>();
    let steps = 0;
    await herald(`${command} --watch`, undefined, {
      client,
      act(words, context) {
        const stderr = { write: (text: string) => void said.push(text) };
        void runCommand(words, { ...context, process: { ...context.process, stderr } });
        return end.promise;
      },
      meanwhile() {
        const second = ++steps / 10;
        saidBySecond.set(second, said.join(""));
        if (second === 9) login = Promise.withResolvers();
        if (second === 25) login?.resolve();
        if (second === 27) end.resolve();
      },
    });
    expect(saidBySecond.get(17)).toBe("");
    expect(saidBySecond.get(19)).toMatch(/a login is waiting for you, .*stale\.\n$/s);
    expect(saidBySecond.get(27)).toMatch(/stale\.\nThe API server answers again\.\n$/);
  },
);
