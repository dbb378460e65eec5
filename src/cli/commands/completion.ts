import { Argument, type Command } from "commander";
import { completionScripts, type Shell, shells } from "../output/completion-script.ts";

export function registerCompletion(program: Command): void {
  program
    .command("completion")
    .summary("print a shell completion script")
    .description(
      "Prints a completion script for commands, flags and values, including stream names, server names, contexts\n" +
        "and backup directories.",
    )
    .addArgument(new Argument("<shell>", "shell name").choices(shells))
    .addHelpText(
      "after",
      "\nExamples:\n" +
        "  source <(relight completion bash)           # in ~/.bashrc\n" +
        "  source <(relight completion zsh)            # in ~/.zshrc\n" +
        "  relight completion fish > ~/.config/fish/completions/relight.fish\n",
    )
    .action((shell: Shell) => {
      process.stdout.write(completionScripts[shell]);
    });
}
